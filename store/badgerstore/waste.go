package badgerstore

import (
	"bytes"
	"sync"

	"github.com/kolkstreams/kolk/internal/state/sst"
)

const (
	rowCost    = 32
	leastWaste = 16 * rowCost // of a scan that counts
)

// costOf returns about how many bytes can be compacted in the time that a scan needs to pass a row.
func costOf(r *sst.Row) int64 { return rowCost + int64(len(r.Key)+len(r.Value))/4 }

// waste adds up what the scans of a database spend on dead rows: deletes, and replaced or deleted
// rows. They get a sweep once they have spent as much as it costs. So rows that nobody scans cause
// no writes, and a sweep that does not help at most doubles the loss.
type waste struct {
	mu    sync.Mutex
	total int64
	worst int64    // of one scan since the last call of spend
	keys  keyRange // that this scan has passed
}

// note counts a scan of r that has come as far as last, if most of its cost was for dead rows.
func (w *waste) note(r *keyRange, last []byte, dead, live int64) {
	if dead < max(live, leastWaste) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.total += dead
	if dead <= w.worst {
		return
	}
	w.worst = dead
	if r.isReverse {
		w.keys = keyRange{low: bytes.Clone(last), high: bytes.Clone(r.high)}
	} else {
		w.keys = keyRange{low: bytes.Clone(r.low), high: successor(last)}
	}
}

// spend returns the keys of the worst recent scan, if the waste so far pays for their sweep.
func (w *waste) spend(cost func(keyRange) int64) (_ keyRange, isDue bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isDue = w.worst > 0 && w.total >= cost(w.keys)
	w.worst = 0
	if isDue {
		w.total = 0
	}
	return w.keys, isDue
}
