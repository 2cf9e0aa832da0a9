//go:build scenarios

package rank

import (
	"bytes"
	"slices"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/store/memstore"
)

func newTestTop(n int) *Top {
	open := func() Rows {
		return RowsOf(rows.NewTable(&state.Decl{Name: "top"}, state.Env{Backend: memstore.New()}))
	}
	t := NewTop(open(), open(), n)
	t.Seek([]byte("key"), 0)
	return t
}

// offer offers a value; the smallest is the best.
func offer(t *Top, v int64) {
	order := Earliest(nil, v)
	if slot, place := t.Challenge(order, 0); place < 0 {
		t.Put(slot, order, order, v)
	}
}

func kept(t *Top) (all []int64) {
	for slot := range t.n {
		if _, v, ok := t.Slot(slot); ok {
			all = append(all, v)
		}
	}
	slices.Sort(all)
	return all
}

// written commits both stores, and returns the rows and bytes of their changelogs.
func written(tb testing.TB, t *Top) (records, size int) {
	for _, r := range []Rows{t.Slots, t.Index} {
		if err := r.Flush(func(key, value []byte, _ int64) error {
			records, size = records+1, size+len(key)+len(value)
			return nil
		}); err != nil {
			tb.Fatal(err)
		}
		r.Committed()
	}
	return records, size
}

func TestARecordWritesOneRowForEachLevelOrNothing(t *testing.T) {
	for n, want := range map[int]int{1: 2, 16: 2, 17: 3, 256: 3, 257: 4, 4097: 5, MaxSlots: 5} {
		top := newTestTop(n)
		for v := range int64(n) {
			offer(top, 1+v)
		}
		written(t, top)
		offer(top, int64(n)+1)
		if records, _ := written(t, top); records != 0 {
			t.Errorf("top %d: a value that does not enter writes %d rows", n, records)
		}
		offer(top, 0)
		if records, size := written(t, top); records != want || size > 160*want {
			t.Errorf("top %d: a value that enters writes %d rows of %d bytes, want %d rows", n, records, size, want)
		}
		if all := kept(top); len(all) != n || all[0] != 0 || all[n-1] != int64(n-1) {
			t.Errorf("top %d has %d values, from %d to %d", n, len(all), all[0], all[len(all)-1])
		}
	}
}

func TestRootThatACrashHasLeftBehindLosesNoValue(t *testing.T) {
	top, want := newTestTop(20), []int64(nil)
	var root []byte
	for v := range int64(20) {
		switch v {
		case 15:
			root = bytes.Clone(top.read(1, 0))
		case 16: // the first node is full, and the root says that it is not
			top.Index.set(top.nodeName(1, 0), 0, root, 0)
		}
		offer(top, v)
		want = append(want, v)
	}
	if got := kept(top); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestNextTakenPassesFreeSlots(t *testing.T) {
	top, taken := newTestTop(300), []int{1, 15, 16, 47, 256, 298}
	for _, slot := range taken {
		top.Put(slot, Earliest(nil, 0), []byte("v"), 0)
	}
	for from := range 301 {
		i, _ := slices.BinarySearch(taken, from)
		if got, want := top.NextTaken(from), append(taken, 300)[i]; got != want {
			t.Errorf("from %d: got slot %d, want %d", from, got, want)
		}
	}
}
