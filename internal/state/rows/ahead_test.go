//go:build scenarios

package rows

import (
	"fmt"
	"testing"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/memstore"
)

// slowDisk makes each read wait that was not begun before, unless it is warm.
type slowDisk struct {
	state.Backend
	state.PrefetchHook
	begun  map[string]int
	waits  int64
	isWarm bool
}

func (d *slowDisk) Waits() int64 { return d.waits }

// Prefetch lacks the index for every other key.
func (d *slowDisk) Prefetch(_ state.Segment, _ bool, key, _ []byte, mayWait bool) bool {
	if !mayWait && key[3]%2 == 0 {
		return false
	}
	d.begun[string(key)]++
	return true
}

func (d *slowDisk) Get(slot uint16, key, dst []byte) ([]byte, bool, error) {
	if !d.isWarm && d.begun[string(key)] == 0 {
		d.waits++
	}
	return d.Backend.Get(slot, key, dst)
}

// numberedQueue has a record for each number.
type numberedQueue struct{ taken, end int }

func (q *numberedQueue) Place() (int, int64) { return 0, int64(q.taken) }

func (q *numberedQueue) Key(n int) ([]byte, bool) {
	return fmt.Appendf(nil, "%04d", q.taken+n), q.taken+n < q.end
}

func TestReadsOfQueuedRecordsBeginEarly(t *testing.T) {
	const records = 2000
	for name, c := range map[string]struct {
		format             string
		isWarm, readsAhead bool
	}{
		"the record's key":       {"%04d", false, true},
		"the key and a window":   {"%04d@10:00", false, true},
		"a tail that is its own": {"%04d@%[1]d", false, false},
		"another key":            {"other%04d", false, false},
		"rows in the page cache": {"%04d", true, false},
	} {
		d := &slowDisk{Backend: memstore.New(), begun: map[string]int{}, isWarm: c.isWarm}
		d.PrefetchHook = state.PrefetchWith(d)
		s, q := openBlobs(d.Backend), &numberedQueue{end: records}
		for i := range records {
			s.Set(fmt.Appendf(nil, c.format, i), fmt.Append(nil, i), 0)
		}
		commitAll(t, s)
		if err := d.Apply(s.Freeze(), nil); err != nil {
			t.Fatal(err)
		}
		d.Switch()
		for s = NewTable(&state.Decl{Name: "blobs"}, state.Env{Backend: d, Queue: q}); q.taken < records; q.taken++ {
			key := fmt.Sprintf(c.format, q.taken)
			if v, _, _ := s.Get([]byte(key)); string(v) != fmt.Sprint(q.taken) || d.begun[key] > 1 {
				t.Fatalf("%s: %s has the value %q, and its read was begun %d times", name, key, v, d.begun[key])
			}
		}
		atFirst := 0
		if c.isWarm {
			atFirst = aheadCredit
		}
		if c.readsAhead && d.waits > records/100 || !c.readsAhead && len(d.begun) != atFirst {
			t.Errorf("%s: %d reads were begun early, and %d have waited", name, len(d.begun), d.waits)
		}
	}
}
