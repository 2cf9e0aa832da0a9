package backfilled

import (
	"slices"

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
	Letter Letter
	Store  *state.Decl // is empty for a sink, and for a processor
	Output string      // is set to ask whether a topic has got the record's results instead
	Way    []string    // the names of the nodes through which records reach the store, and its own
	// RestoredAt is meta.Meta.RestoredAt. IsBeforeReset is set if the record failed before the last
	// reset, and so before any restore.
	RestoredAt    int64
	IsBeforeReset bool
}

// HasCounted answers for the rows that come from the backfill with a stamp, which may be 0.
func (all Notes) HasCounted(stamp int64, q *Question) Answer {
	n, isRestored := all[stamp], stamp < q.RestoredAt
	hasFailedLater := isRestored && !q.IsBeforeReset
	switch {
	case stamp == 0:
		return No
	case hasFailedLater && (n == nil || q.IsInternal): // a restore has new repartition topics
		return No
	case n == nil && q.Time > stamp: // the record did not exist yet
		return No
	case n == nil: // 0.5.0 left no note, and after a restore it may be in the control topic of another application
		return Maybe
	case q.IsInternal && q.IsBeforeReset && !isRestored: // the note has the offsets of a later topic
		return Maybe
	case n.Letters != nil && !n.Follows(q.Letter): // its offset may be one of a new repartition topic
		return No
	case q.Output != "" && !slices.Contains(n.Outputs, q.Output):
		return all.before(n, map[string]int64{q.Store.Full(): n.LastAll}, q)
	case q.IsInternal && all[n.LastAll].Follows(q.Letter): // the note has the offsets of a later topic
		return min(n.Failures.Passed(&q.Record, q.Way), Maybe)
	}
	kept := min(all.before(n, n.Kept, q), Maybe) // it is not known whether the record's row was kept
	return max(kept, all.inNewRows(n, q))
}

// inNewRows answers for the rows that a backfill has recomputed.
func (all Notes) inNewRows(n *Note, q *Question) Answer {
	ranges := n.Inputs[q.Topic]
	if int(q.Partition) >= len(ranges) {
		return No
	}
	mayHaveWaited := func(r Range) bool { return r.From <= q.Offset && q.Offset < r.End }
	if slices.ContainsFunc(ranges[q.Partition].Sorting, mayHaveWaited) {
		return Maybe
	}
	if q.Offset >= ranges[q.Partition].End {
		return No
	}
	if q.Offset < ranges[q.Partition].From { // retention has removed it, or a savepoint stands for it
		return all.before(n, n.Earlier, q)
	}
	answer := n.Failures.Passed(&q.Record, q.Way)
	if n.mayLack(q) {
		return min(answer, Maybe)
	}
	return answer
}

// before answers for an earlier backfill that a note refers to.
func (all Notes) before(n *Note, stamps map[string]int64, q *Question) Answer {
	stamp := stamps[q.Store.Full()]
	if stamp >= n.Stamp { // a clock was set back
		return Maybe
	}
	return all.HasCounted(stamp, q)
}

// mayLack reports whether a store may lack a record that is within the ranges, and has not failed.
func (n *Note) mayLack(q *Question) bool {
	d := q.Store
	switch {
	case n.IsDoubted:
		return true
	case n.Since < 0:
		return false
	case d.Layout.Form.Tail() > 0: // a window that began before Since keeps its row
		mayBeginAnyTime := d.IsLate == nil || d.Layout.Form == state.BySession
		return mayBeginAnyTime || q.Time-d.Retention < n.Since
	}
	return q.IsInternal && q.Time < n.Since // retention may have removed the record that caused it
}
