package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Finished returns an offset of an input before which a commit would now have all that follows from
// the records, except for what waits for event time or a timer. It is 0 if that is not known.
// Only the calls of the node upTo and of those upstream count; none if it is nil.
func (t *Task) Finished(input int, upTo *graph.Node) int64 {
	if t.failed != nil || t.steps.isUnfinished {
		return 0
	}
	next := t.queues.Next(input)
	for _, c := range t.agenda.of(CallResults) {
		if c.Node == upTo || slices.Contains(c.calls.behind, upTo) {
			next = min(next, c.calls.firstOrigin(input))
		}
	}
	return next
}

// firstCall returns the first offset of an input from which a call under way may follow, or Never.
func (t *Task) firstCall(input int) int64 {
	first := int64(Never)
	for _, c := range t.agenda.of(CallResults) {
		first = min(first, c.calls.firstOrigin(input))
	}
	return first
}

// firstOrigin is firstCall for one operator.
func (c *caller) firstOrigin(input int) int64 {
	first := c.FirstOffset(input)
	if c.FirstOffset(-1) != Never {
		return min(first, 0) // it may follow from any record
	}
	return first
}

// OldestTaken returns the least event time of the records since the last commit, or Never.
func (t *Task) OldestTaken() int64 { return t.oldestTaken }
