//go:build scenarios

package rows

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

func openBlobs(b state.Backend) *Table {
	return NewTable(&state.Decl{Name: "blobs"}, state.Env{Backend: b})
}

func commitAll(t *testing.T, s state.Live) {
	t.Helper()
	if err := s.Flush(func(_, _ []byte, _ int64) error { return nil }); err != nil {
		t.Fatal(err)
	}
	s.Committed()
}

// A store may have more large rows than memory has numbers for them. The limit is lower here than
// it is otherwise.
func TestRowsLeaveMemoryWhenItHasNoNumbersLeft(t *testing.T) {
	b := memstore.New()
	s := openBlobs(b)
	s.all.Most = 700
	const rounds, rows = 8, 60
	key := func(i, round int) string { return fmt.Sprint(i, "-", round) }
	value := func(i, round int) []byte { return bytes.Repeat([]byte{byte(i), byte(round)}, 35_000) }
	for round := range rounds {
		for i := range rows {
			s.Set([]byte(key(i, round)), value(i, round), 0)
		}
		commitAll(t, s)
		if err := b.Apply(s.Freeze(), nil); err != nil {
			t.Fatal(err)
		}
		b.Switch()
		s.Applied()
	}
	for round := range rounds {
		for i := range rows {
			if v, _, _ := s.Get([]byte(key(i, round))); !bytes.Equal(v, value(i, round)) {
				t.Fatalf("row %s has a value of %d bytes", key(i, round), len(v))
			}
		}
	}
	if n := s.all.Count(); n > 200 {
		t.Errorf("%d rows are in memory", n)
	}
}

// The number of ranges since the store was opened passes what 32 bits can count.
func TestRangeSeesTheTransactionAfterBillionsOfRanges(t *testing.T) {
	s := openBlobs(memstore.New())
	s.open.tick = math.MaxUint32
	commitAll(t, s)
	s.Set([]byte("a"), []byte("new"), 0)
	n := 0
	s.Scan(nil, nil, false, func(Found) bool { n++; return true })
	if n != 1 {
		t.Errorf("the range has %d entries, not the one that was written", n)
	}
}

// A session moves with each record. Its former places must not make the next search longer.
func TestRangesDoNotPassWhatTheTransactionAddedAndDeleted(t *testing.T) {
	s := NewTimed(&state.Decl{Name: "visits", Layout: state.Layout{Form: state.BySession}, Retention: 1 << 20},
		state.Env{Backend: memstore.New()})
	key := []byte("k")
	find := func() (ends []int64) {
		s.Each(Query{Key: key, Hi: math.MaxInt64, Until: math.MaxInt64}, func(f Found) bool {
			ends = append(ends, placeOf(f.Name, state.SessionTail).At)
			return true
		})
		return ends
	}
	s.Set(key, Place{}, []byte("v"), 0)
	find()
	for end := range int64(1000) {
		s.Set(key, Place{At: end + 1}, []byte("v"), 0)
		s.Set(key, Place{At: end}, nil, 0)
		find()
	}
	if n := s.parts[0].byKey.Len(); n != 1 {
		t.Errorf("a search passes %d rows", n)
	}
	s.Set(key, Place{At: 5}, []byte("again"), 0)
	for range 2 {
		if got := fmt.Sprint(find()); got != "[5 1000]" {
			t.Errorf("sessions end at %s", got)
		}
		commitAll(t, s)
	}
}
