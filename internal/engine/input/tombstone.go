package input

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// Without ordering, a tombstone with order.Turn.IsInDoubt waits at its timestamp, until the head of
// another input shows that it is part of an import. No record after its estimate goes before that:
// each is a head first.

// weighsTombstones reports whether the tombstones of an input can go by the other inputs.
func weighsTombstones(c *Config, in *graph.Input) bool {
	// The event time of a tombstone is today. In an import, it would fire all timers, and empty all
	// stores with a TTL.
	return in.HasOwnTime && in.HasRows && len(c.Sub.Inputs) > 1 && !c.Plan.MayMoveClocks(in)
}

// settleTombstones moves the heads that are part of an import to their estimates.
func (qs *Queues) settleTombstones() {
	for i := range qs.all {
		if q := &qs.all[i]; q.known && q.isInDoubt && qs.isImported(i) {
			q.isInDoubt = false
			q.goAt(q.headTurn.Time)
		}
	}
}

// isImported reports whether the other inputs are in the past of a tombstone in doubt.
func (qs *Queues) isImported(input int) bool {
	turn := &qs.all[input].headTurn
	if turn.IsLeftBehind(qs.reachedByOthers(&qs.all[input])) {
		return false
	}
	for i := range qs.all {
		if i != input && qs.hasHead(i) && turn.IsDueBefore(qs.all[i].earliestTurn()) {
			return true
		}
	}
	return false
}

// earliestTurn returns the earliest time at which the head of a queue may go.
func (q *queue) earliestTurn() int64 {
	if q.isInDoubt {
		return q.headTurn.Time
	}
	return q.goesAt
}

// reachedByOthers returns the latest time of the records that were taken from all other queues.
func (qs *Queues) reachedByOthers(q *queue) int64 {
	reached := int64(order.Beginning)
	for i := range qs.all {
		switch other := &qs.all[i]; {
		case other == q:
		case other.hasTurns: // that leaves out the timestamps of tombstones
			reached = max(reached, other.source.Time)
		default:
			reached = max(reached, other.partitionTime)
		}
	}
	return reached
}

// endDoubt is called when a tombstone in doubt is taken. It gets the earliest place that keeps it
// in order. Otherwise the rows behind it would count as overtaken.
func (qs *Queues) endDoubt(q *queue) {
	at, reached := q.headTurn.Time, qs.reachedByOthers(q)
	if q.headTurn.IsLeftBehind(reached) {
		at = min(q.time.At, reached+1)
	}
	q.isInDoubt = false
	q.goAt(at)
}
