package clocks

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

func (src *sources) newAdvances(in *graph.Input) advances {
	plan := src.env.Plan
	hasWatermark := src.hasPlannedLimits || len(plan.Sinks(src.sub)) > 0 || plan.IsOneLog()
	goesByWall := src.env.HasOldEnds || src.env.CloseIdle > 0
	isUsed := !in.IsInternal() && hasWatermark && goesByWall
	a := advances{isUsed: isUsed, wall: -1}
	// Idle time must not close a window while records still come for it
	// (TestOldRecordsWithinTheGraceAreNoIdleTime).
	if src.env.CloseIdle > 0 {
		a.oldAfter = plan.LongestLag()
	}
	return a
}

// noteAdvance is called for each record that is not old. That includes one of the same time as the
// last: event times may be as coarse as a date.
func (a *advances) noteAdvance(wall func() int64, queues *input.Queues, of int) {
	if a.isUsed {
		// If the record's wait here counted as the producer's delay, clocks would lag the log.
		a.wall = wall() - queues.KnownFor(of)
	}
}

// mostAtEnd is progress.MostAtEnd for a source of the task.
func (src *sources) mostAtEnd(input int) int64 {
	if !src.env.HasOldEnds || src.env.IgnoresDelays {
		return Never
	}
	return progress.MostAtEnd(src.trustedTime(input), src.inputs[input].advances.wall, src.env.Wall())
}

// writeSourceMarks adds the marks that concern only one input.
func (src *sources) writeSourceMarks(input int, x *meta.Marks) {
	q, trusted := &src.inputs[input], src.trustedTime(input)
	isRead := src.env.CloseIdle > 0 || progress.IsLive(trusted, q.advances.wall)
	if q.advances.wall >= 0 && isRead {
		// Else the idle time would begin anew at each restart (TestNextOwnerContinuesTheIdleTime).
		x.Advanced = meta.Some(q.advances.wall)
	}
	if at := src.queues.PartitionTime(input); trusted < at && at <= q.otherTime {
		// A tombstone has set the partition's time, which the next owner must not trust.
		x.Trusted = meta.Some(trusted)
		if estimate := src.trust.estimate[input]; estimate > trusted {
			x.Deleted = meta.Some(estimate)
		}
		if first := src.trust.imported[input]; first < at && src.isImported(input, at) {
			x.Imported = meta.Some(first)
		}
	}
}

// readSourceMarks takes over what writeSourceMarks has added.
func (src *sources) readSourceMarks(input int, m *meta.Meta) {
	q := &src.inputs[input]
	if q.advances.isUsed {
		q.advances.wall = m.Marked().Advanced.Or(-1)
	}
	if m.Marked().Trusted.IsSet {
		q.otherTime, src.trust.estimate[input] = m.PartitionTime, m.Marked().Deleted.Or(-1)
		src.trust.imported[input] = m.Marked().Imported.Or(m.PartitionTime)
	}
}
