package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// advances says when an input last had a record that was not old. Idle time counts from there, so
// a device with a wrong clock cannot stop all time-outs. It also gives the delay of the producer:
// see progress.MostAtEnd. Its times are in ms, or -1.
type advances struct {
	isUsed   bool  // somebody reads wall
	oldAfter int64 // a record is old if it is further behind its partition
	wall     int64 // see meta.Marks.Advanced
}

func (t *Task) newAdvances(in *graph.Input) advances {
	plan := t.env.Plan
	hasWatermark := t.limits.exist || len(plan.Sinks(t.Sub)) > 0 || plan.IsOneLog()
	isUsed := !in.IsInternal() && hasWatermark && (t.env.HasOldEnds || t.env.CloseIdle > 0)
	a := advances{isUsed: isUsed, wall: -1}
	// Idle time must not close a window while records still come for it.
	if t.env.CloseIdle > 0 {
		a.oldAfter = plan.LongestLag()
	}
	return a
}

// noteAdvance is called for each record that is not old. That includes one of the same time as the
// last: event times may be as coarse as a date.
func (a *advances) noteAdvance(wall func() int64, queues *input.Queues, of int) {
	if a.isUsed {
		// If the record's wait here counted as the producer's delay, clocks would stay behind the log.
		a.wall = wall() - queues.KnownFor(of)
	}
}

// mostAtEnd is progress.MostAtEnd for a source of the task.
func (t *Task) mostAtEnd(input int) int64 {
	if !t.env.HasOldEnds || t.env.IgnoresDelays {
		return Never
	}
	return progress.MostAtEnd(t.trustedTime(input), t.sources[input].advances.wall, t.env.Wall())
}

// writeSourceMarks adds the marks that concern only one input.
func (t *Task) writeSourceMarks(input int, x *meta.Marks) {
	q, trusted := &t.sources[input], t.trustedTime(input)
	isRead := t.env.CloseIdle > 0 || progress.IsLive(trusted, q.advances.wall)
	if q.advances.wall >= 0 && isRead {
		x.Advanced = meta.Some(q.advances.wall)
	}
	if at := t.queues.PartitionTime(input); trusted < at && at <= q.otherTime {
		x.Trusted = meta.Some(trusted)
	}
}

// readSourceMarks takes over what writeSourceMarks has added.
func (t *Task) readSourceMarks(input int, m *meta.Meta) {
	q := &t.sources[input]
	if q.advances.isUsed {
		q.advances.wall = m.Marked().Advanced.Or(-1)
	}
	if m.Marked().Trusted.IsSet {
		q.otherTime = m.PartitionTime
	}
}
