package input

import (
	"hash/maphash"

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
	// tombstones has the offset of the last one of each key, while it waits.
	tombstones map[rowID]int64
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
		x.tombstones = make(map[rowID]int64)
	}
	x.tombstones[rowOf(r.Key, s.Writer)] = r.Offset
}

// noteDone is called for a record that is done, while the queue has all earlier ones that are not.
func (x *overtakers) noteDone(q *order.Queue, s *order.Stamp, r *Record) {
	if r.Value == nil && len(x.tombstones) > 0 {
		if id := rowOf(r.Key, s.Writer); x.tombstones[id] == r.Offset {
			delete(x.tombstones, id)
		}
	}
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
	offset, isWaiting := x.tombstones[id]
	isOvertaken := x.offsets[id] > offset
	return isWaiting && r.Offset > offset && !isOvertaken, isWaiting && r.Offset < offset && isOvertaken
}

func (x *overtakers) hasPassed(s *order.Stamp, r *Record) bool {
	return s.Flags&order.OldRow != 0 || len(x.offsets) > 0 && r.Key != nil && r.Offset < x.offsets[rowOf(r.Key, s.Writer)]
}
