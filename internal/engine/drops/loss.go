package drops

import "github.com/kolkstreams/kolk/internal/engine/graph"

// Loss says how many records one operator of a task has lost for one reason.
type Loss struct {
	Node   *graph.Node
	Reason string
	// Forwarded is set if the records were sent on without a match, as in a left join, or with an
	// estimated time.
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
	// WasInSeconds is set if the time of such a record looked like seconds.
	WasInSeconds bool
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
func (s *Counters) Losses(wasNudged bool) []Loss {
	out := make([]Loss, 0, len(s.counters)+len(s.misses))
	for _, c := range s.counters {
		if c.node.decl == nil || c.isHarmless {
			continue
		}
		out = append(out, Loss{Node: c.node.decl, Reason: c.reason, RecordsIn: c.node.Taken(), Lost: c.records,
			MaxLateness: c.maxLateness, WasNudged: wasNudged, EndedAt: c.endedAt, FollowsNudge: c.followsNudge,
			WasInSeconds: c.wasInSeconds, Input: c.from, HasMaxAhead: s.config.HasMaxAhead})
		c.maxLateness, c.endedAt, c.followsNudge, c.wasInSeconds = 0, 0, false, false
	}
	for _, m := range s.misses {
		if m.drop == nil && !m.isHarmless { // the others are among the counters
			out = append(out, Loss{Node: m.node.decl, Reason: m.cause, Forwarded: true, RecordsIn: m.node.Taken(),
				Lost: m.count, Input: m.from})
		}
	}
	for i, in := range s.config.Sub.Inputs {
		if s.estimates[i] > 0 {
			out = append(out, Loss{Node: in.Node, Reason: "no_time", Forwarded: true, RecordsIn: s.Node(in.Node).Taken(),
				Lost: s.estimates[i], Input: in})
		}
	}
	return out
}

// NoteEstimate counts a record of an input whose results depend on an estimate of its time.
func (s *Counters) NoteEstimate(input int) {
	s.estimates[input]++
	s.hasOpenEstimate = true
}
