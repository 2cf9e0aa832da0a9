package input

import (
	"hash/maphash"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/order"
)

// A table ends with the last row of each key in its log, as it would after compaction. Sorting can
// put that row before earlier ones of its key, so the table skips those.
//
//	offset  key  time
//	0       a    12:05  comes second, and is skipped
//	1       a    12:04  comes first
//
// A stream's tombstone cannot just be skipped, since a filter may leave out the record that has
// overtaken it. So it is passed on just before that record, as in the log. If a record from before
// the tombstone goes later still, it is deleted too.
//
// Nothing is stored. A new owner reads from the first offset that is not done, so it sees again
// each row that has overtaken one which still waits.

// overtakers has the rows that were done before earlier records of their writers.
type overtakers struct {
	offsets map[rowID]int64
	sweepAt int     // the size at which those are removed that have nothing left to replace
	firsts  []int64 // by writer, during a sweep
	// tombstones has the offsets of those that wait.
	tombstones map[rowID]waiting
}

// waiting has some offsets in ascending order. The first needs no allocation.
type waiting struct {
	first int64
	rest  []int64
}

// hasBetween reports whether an offset is after one and before another.
func (w waiting) hasBetween(after, before int64) bool {
	if w.first > after {
		return w.first < before
	}
	i, _ := slices.BinarySearch(w.rest, after+1)
	return i < len(w.rest) && w.rest[i] < before
}

// rowID stands for a key in one partition of the user's topic. A hash needs no allocation, and 128
// bits do not collide.
type rowID struct {
	hash   [2]uint64
	writer int32
}

var rowSeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func rowOf(key []byte, writer int32) rowID {
	return rowID{[2]uint64{maphash.Bytes(rowSeeds[0], key), maphash.Bytes(rowSeeds[1], key)}, writer}
}

// leastSweep keeps sweeps rare, and the map of a steady load in place.
const leastSweep = 1024

// noteWaiting is called for a record that is added to the queue.
func (x *overtakers) noteWaiting(s *order.Stamp, r *Record) {
	if s.Flags&order.Unsorted == 0 || r.Key == nil || r.Value != nil {
		return
	}
	if x.tombstones == nil {
		x.tombstones = make(map[rowID]waiting)
	}
	id := rowOf(r.Key, s.Writer)
	w, hasEarlier := x.tombstones[id]
	if hasEarlier {
		w.rest = append(w.rest, r.Offset)
	} else {
		w.first = r.Offset
	}
	x.tombstones[id] = w
}

// noteLeaving is called for a record that leaves the queue.
func (x *overtakers) noteLeaving(s *order.Stamp, r *Record) {
	if r.Value != nil || len(x.tombstones) == 0 {
		return
	}
	id := rowOf(r.Key, s.Writer)
	w, isWaiting := x.tombstones[id]
	switch {
	case !isWaiting:
	case w.first != r.Offset:
		w.rest = slices.DeleteFunc(w.rest, func(offset int64) bool { return offset == r.Offset })
		x.tombstones[id] = w
	case len(w.rest) == 0:
		delete(x.tombstones, id)
	default:
		x.tombstones[id] = waiting{w.rest[0], w.rest[1:]}
	}
}

// noteDone is called for a record that is done, while the queue has all earlier ones that are not.
func (x *overtakers) noteDone(q *order.Queue, s *order.Stamp, r *Record) {
	if s.Flags&order.Unsorted == 0 || r.Key == nil || q.Len() == 0 || r.Offset <= q.First() {
		return
	}
	if len(x.offsets) >= x.sweepAt {
		x.sweep(q)
	}
	id := rowOf(r.Key, s.Writer)
	x.offsets[id] = max(x.offsets[id], r.Offset)
}

// sweep removes the rows before which their writer has no record left.
func (x *overtakers) sweep(q *order.Queue) {
	x.firsts = q.AppendFirsts(x.firsts[:0])
	for id, offset := range x.offsets {
		if offset < x.firsts[id.writer] {
			delete(x.offsets, id)
		}
	}
	next := max(leastSweep, 2*len(x.offsets))
	if x.offsets == nil || next < x.sweepAt/4 { // a map never gives its memory back
		left := make(map[rowID]int64, len(x.offsets))
		for id, offset := range x.offsets {
			left[id] = offset
		}
		x.offsets, x.sweepAt = left, next
	}
	x.sweepAt = max(x.sweepAt, next)
}

// forget is called when no record waits.
func (x *overtakers) forget() {
	x.tombstones = nil
	if x.sweepAt > leastSweep {
		*x = overtakers{}
	} else if len(x.offsets) > 0 {
		clear(x.offsets)
	}
}

// IsOldRow reports whether a table has already taken a later row of the log for the key of an
// input's head.
func (qs *Queues) IsOldRow(input int) bool {
	q := &qs.all[input]
	if q.sorted == nil {
		return false
	}
	e, _ := q.sorted.Head()
	return q.overtakers.hasPassed(&e.Stamp, &q.recs[q.head])
}

// TombstoneTurn says whether a tombstone that waits must go just before or just after the head of
// an input.
func (qs *Queues) TombstoneTurn(input int) (isBefore, isAfter bool) {
	q := &qs.all[input]
	x, r := &q.overtakers, &q.recs[q.head]
	if len(x.tombstones) == 0 || r.Key == nil {
		return false, false
	}
	e, _ := q.sorted.Head()
	id := rowOf(r.Key, e.Writer)
	w, isWaiting := x.tombstones[id]
	if !isWaiting {
		return false, false
	}
	passed, isOvertaken := x.offsets[id]
	if !isOvertaken {
		passed = -1
	}
	return w.hasBetween(passed, r.Offset), w.hasBetween(r.Offset, passed)
}

func (x *overtakers) hasPassed(s *order.Stamp, r *Record) bool {
	return s.Flags&order.OldRow != 0 || len(x.offsets) > 0 && r.Key != nil && r.Offset < x.offsets[rowOf(r.Key, s.Writer)]
}
