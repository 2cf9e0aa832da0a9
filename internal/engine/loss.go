package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Loss says how many records one operator of a task has lost for one reason.
type Loss struct {
	Node   *graph.Node
	Reason string
	// Forwarded is set if the records were sent on without a partner, as in a left join.
	Forwarded bool
	// RecordsIn is how many records the operator has taken in since the task was opened. Lost is
	// how many of them it has lost.
	RecordsIn, Lost int64
	// MaxLateness is how far records were behind stream time when they were lost, in ms. It is the
	// largest value since the last call of Losses.
	MaxLateness int64
	// WasNudged is set if a nudge has ever moved a clock of the task.
	WasNudged bool
	// FollowsNudge is set if a nudge had moved a clock past a record that was lost since the last call
	// of Losses.
	FollowsNudge bool
	// EndedAt is the event time to which the end of the input has advanced the task, in ms, if an
	// earlier record was lost since the last call of Losses; else 0.
	EndedAt int64
	// Input had the last record that was lost. It may be nil.
	Input *graph.Input
	// HasMaxAhead is set if the task drops records that are dated ahead.
	HasMaxAhead bool
}

// Losses returns the losses of all operators, in no particular order. It includes operators that
// could lose records but have not. So the caller can tell the share of a later loss.
func (t *Task) Losses() []Loss {
	out := make([]Loss, 0, len(t.counters)+len(t.misses))
	for _, c := range t.counters {
		if c.Node != nil && !c.harmless {
			out = append(out, Loss{
				Node: c.Node, Reason: c.Reason, RecordsIn: t.totalRecordsIn(c.Node), Lost: c.records, MaxLateness: c.maxLateness,
				WasNudged: t.NudgedTo() >= 0, EndedAt: c.endedAt, FollowsNudge: c.followsNudge,
				Input: c.from, HasMaxAhead: t.env.MaxAhead > 0,
			})
			c.maxLateness, c.endedAt, c.followsNudge = 0, 0, false
		}
	}
	for _, m := range t.misses {
		if m.drop == nil && !m.harmless {
			out = append(out, Loss{
				Node: m.Node, Reason: m.Cause, Forwarded: true, RecordsIn: t.totalRecordsIn(m.Node), Lost: m.Count(),
				Input: m.from,
			})
		}
	}
	return out
}

// isNudgedPast reports whether a clock is past a time, but no further than the last nudge. Once
// records have moved it further, a record of that time would be late without the nudge too.
func (t *Task) isNudgedPast(at int64) bool {
	for _, o := range t.times {
		if at < o.Now() && o.Now() <= t.NudgedTo() {
			return true
		}
	}
	return false
}
