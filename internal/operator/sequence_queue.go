package operator

import (
	"bytes"
	"math"
	"slices"
	"sort"

	"github.com/kolkstreams/kolk/store"
)

// dueQueue has the dueRows of a Sequence's store, ordered by time, then by encoded key. It keeps
// the first of them in memory, at most 2*batchSize, so that the store is not searched for each row.
type dueQueue[K comparable] struct {
	rows              store.KeyValue[sequenceRow[K], sequenceState]
	keys              sequenceRows[K]
	loaded            []sequenceRow[K]
	pos               int // index in loaded of the next row
	batchSize         int
	horizon           int64 // loaded has all rows due up to this time, except those that next has returned
	nameBuf, otherBuf []byte
}

func newDueQueue[K comparable](
	rows store.KeyValue[sequenceRow[K], sequenceState], keys sequenceRows[K], batchSize int,
) *dueQueue[K] {
	return &dueQueue[K]{rows: rows, keys: keys, batchSize: batchSize, horizon: -1}
}

// next returns the first row and removes it from the queue, if it is due before a time. The caller
// must delete the row from the store. The store may no longer have the row.
func (a *dueQueue[K]) next(before int64) (row sequenceRow[K], ok bool) {
	if !a.has(before) {
		return row, false
	}
	row = a.loaded[a.pos]
	if a.pos++; a.pos >= a.batchSize || a.pos == len(a.loaded) {
		a.loaded, a.pos = slices.Delete(a.loaded, 0, a.pos), 0
	}
	return row, true
}

// has reports whether a row is due before a time.
func (a *dueQueue[K]) has(before int64) bool {
	for a.pos == len(a.loaded) && a.horizon < before-1 {
		a.fill(before)
	}
	return a.pos < len(a.loaded) && a.loaded[a.pos].due < before
}

// first returns the time of the first row; the largest time if there is none.
func (a *dueQueue[K]) first() int64 {
	if a.pos == len(a.loaded) && a.horizon < math.MaxInt64 {
		a.fill(math.MaxInt64)
	}
	switch {
	case a.pos < len(a.loaded):
		return a.loaded[a.pos].due
	case a.horizon < math.MaxInt64:
		return a.horizon + 1
	}
	return math.MaxInt64
}

// fill reads further rows from the store when loaded is empty.
func (a *dueQueue[K]) fill(before int64) {
	clear(a.loaded)
	a.loaded, a.pos = a.loaded[:0], 0
	from := sequenceRow[K]{kind: bound, due: a.horizon + 1}
	a.horizon = math.MaxInt64
	for row := range a.rows.Range(from, sequenceRow[K]{kind: bound, due: math.MaxInt64}) {
		n := len(a.loaded)
		if n < a.batchSize {
			a.loaded = append(a.loaded, row)
			continue
		}
		last := a.loaded[n-1].due
		if a.horizon = last; row.due == last {
			// The store has more rows of this time than there is room for. Normally all of them are
			// left to the next fill. But if loaded has no other time, fill would never advance. So
			// if the time has come, the rows stay in loaded. No row is added for a time that has
			// come, and the caller deletes the rows that next returns. So the next fill finds the
			// remaining ones.
			a.horizon--
			if last >= before || a.loaded[0].due != last {
				a.dropFrom(last)
			}
		}
		return
	}
}

// insert adds a row that has been written to the store.
func (a *dueQueue[K]) insert(row sequenceRow[K]) error {
	if row.due > a.horizon {
		return nil
	}
	i := a.indexOf(row.due + 1)
	var err error
	if i > a.pos && a.loaded[i-1].due == row.due {
		if a.nameBuf, err = a.keys.Encode(a.nameBuf[:0], row); err != nil {
			return err
		}
	}
	for ; i > a.pos && a.loaded[i-1].due == row.due; i-- {
		if a.otherBuf, err = a.keys.Encode(a.otherBuf[:0], a.loaded[i-1]); err != nil {
			return err
		}
		if bytes.Compare(a.otherBuf, a.nameBuf) <= 0 {
			break
		}
	}
	a.loaded = slices.Insert(a.loaded, i, row)
	if len(a.loaded)-a.pos > 2*a.batchSize {
		due := a.loaded[a.pos+a.batchSize].due
		a.dropFrom(due)
		a.horizon = due - 1
	}
	return nil
}

// indexOf returns the index of the first row that is due at a time or later.
func (a *dueQueue[K]) indexOf(due int64) int {
	return a.pos + sort.Search(len(a.loaded)-a.pos, func(i int) bool { return a.loaded[a.pos+i].due >= due })
}

// dropFrom removes the rows that are due at a time or later from memory.
func (a *dueQueue[K]) dropFrom(due int64) {
	i := a.indexOf(due)
	clear(a.loaded[i:])
	a.loaded = a.loaded[:i]
}
