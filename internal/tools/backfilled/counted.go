package backfilled

import (
	"github.com/kolkstreams/kolk/internal/state"
)

// Answer is what the notes can tell.
type Answer uint8

// The answers, in the order of their certainty.
const (
	No Answer = iota
	Maybe
	Yes
)

// Question asks whether a backfill has counted a record in a store.
type Question struct {
	Record
	Store *state.Decl
	Way   []string // the names of the nodes through which records reach the store, and its own
	// RestoredAt is meta.Meta.RestoredAt. IsBeforeReset is set if the record failed before the last
	// reset, and so before any restore.
	RestoredAt    int64
	IsBeforeReset bool
}

// HasCounted answers for the rows that come from the backfill with a stamp, which may be 0.
func (j Journal) HasCounted(stamp int64, q *Question) Answer {
	n, isRestored := j[stamp], stamp < q.RestoredAt
	hasFailedLater := isRestored && !q.IsBeforeReset
	switch {
	case stamp == 0:
		return No
	case hasFailedLater && (n == nil || q.IsInternal): // a restore has new repartition topics
		return No
	case n == nil && q.Time > stamp: // the record did not exist yet
		return No
	case n == nil:
		return Maybe
	case q.IsInternal && q.IsBeforeReset && !isRestored: // the note has the offsets of a later topic
		return Maybe
	}
	ranges := n.Inputs[q.Topic]
	if int(q.Partition) >= len(ranges) || q.Offset >= ranges[q.Partition].End {
		return No
	}
	if q.Offset < ranges[q.Partition].From { // retention has removed it, or a savepoint stands for it
		if earlier := n.Earlier[q.Store.Full()]; earlier < stamp {
			return j.HasCounted(earlier, q)
		}
		return Maybe // a clock was set back
	}
	answer := n.Failures.Passed(&q.Record, q.Way)
	if n.mayLack(q) {
		return min(answer, Maybe)
	}
	return answer
}

// mayLack reports whether missing history may have kept a record within the ranges from its store.
func (n *Note) mayLack(q *Question) bool {
	isWindowed := q.Store.IsLate != nil
	switch {
	case n.Since < 0:
		return false
	case isWindowed: // a window that began before Since keeps its row
		return q.Time-q.Store.Retention < n.Since
	}
	return q.IsInternal && q.Time < n.Since // retention may have removed the record that caused it
}
