package input

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// A tombstone with order.Turn.IsInDoubt waits at its timestamp, until the head of another input
// shows that it is part of an import. No record after its estimate goes before that: each is a
// head first.

// weighsTombstones reports whether the tombstones of an input can go by the other inputs.
func weighsTombstones(c *Config, in *graph.Input) bool {
	if c.Plan.IsOneLog() {
		return WeighsOrderedTombstones(c.Sub, in)
	}
	// The event time of a tombstone is today. In an import, it would fire all timers, and empty all
	// stores with a TTL.
	return isJoinedByOwnTime(c.Sub, in) && !c.Plan.MayMoveClocks(in)
}

// WeighsOrderedTombstones reports whether the tombstones of an input go by the other inputs of its
// sub-topology, under ordering.
func WeighsOrderedTombstones(sub *graph.Sub, in *graph.Input) bool {
	// Tasks downstream have other inputs, and would get the rows behind the tombstone too late.
	feedsTopic := slices.ContainsFunc(in.Outputs, func(i int) bool { return sub.Outputs[i].Repartition })
	return isJoinedByOwnTime(sub, in) && !feedsTopic
}

func isJoinedByOwnTime(sub *graph.Sub, in *graph.Input) bool {
	return in.HasOwnTime && in.HasRows && len(sub.Inputs) > 1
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
		if i != input && qs.hasHead(i) && turn.IsDueBefore(qs.earliestTurn(&qs.all[i])) {
			return true
		}
	}
	return false
}

// earliestTurn returns the earliest time at which the head of a queue may go.
func (qs *Queues) earliestTurn(q *queue) int64 {
	switch {
	case q.isInDoubt:
		return q.headTurn.Time
	case qs.isOneLog:
		return q.headStamp().Time
	}
	return q.goesAt
}

// reachedByOthers returns the latest time of the records that were taken from all other queues.
func (qs *Queues) reachedByOthers(q *queue) int64 {
	reached := int64(order.Beginning)
	for i := range qs.all {
		switch other := &qs.all[i]; {
		case other == q:
		case qs.isOneLog || other.hasTurns: // that leaves out the timestamps of tombstones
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
