package local

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// caps are the times past which no watermark moves the clocks of a task: see Goal.Clocks.
type caps struct {
	goal   clocks.Goal
	latest int64            // of goal.AtMost
	passed map[string]int64 // see Goal.Passed; may be nil
}

func (t *running) setCaps(goal clocks.Goal) error {
	t.caps.goal, t.caps.latest = goal, -1
	for _, at := range goal.AtMost {
		t.caps.latest = max(t.caps.latest, at)
	}
	stop := engine.Stop{Clocks: goal}
	if until, ok := t.replay.Until[t.ID]; ok {
		stop.Until = &until
	}
	_, err := t.StopAt(stop)
	return err
}

// freeNewClocks lets the clocks for which a goal has no time go up to another, which may be Never.
func freeNewClocks(goal clocks.Goal, upTo int64) {
	for name, at := range goal.AtMost {
		if at >= 0 {
			continue
		}
		delete(goal.AtLeast, name)
		if upTo == engine.Never {
			delete(goal.AtMost, name)
		} else {
			goal.AtMost[name] = upTo
		}
	}
}

// backlogTime returns the least time of the sources upstream of a sub-topology that have records
// beyond the goal, or Never. With ordering, clocks follow the records and not a watermark. So a new
// clock would follow a task that is ahead, and close the windows that another's backlog belongs to.
func (r *Replay) backlogTime(sub *graph.Sub) int64 {
	least := int64(engine.Never)
	// With Before, the replay stops at the backlog by itself, and a cap would confuse raiseCaps.
	if !r.isOrdered() || r.goal.Before != nil {
		return least
	}
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.SharedStores, r.Graph.Subs...)
	for _, n := range flow.Upstream(nil, sub.Nodes...) {
		in := flow.Input[n]
		if in == nil || in.Repartition {
			continue
		}
		topic := in.Full(r.Env.App)
		for number := range r.group.Count(topic) {
			p := Partition{topic, number}
			if max(r.goal.Offsets[p], 0) < r.Ranges[p].End {
				least = min(least, r.goal.Times[p])
			}
		}
	}
	return least
}

// raiseCaps lets the clocks follow the next record of a repartition topic, on the way to a later
// goal. The committed clocks lack the records that were still in flight. If they stayed the caps,
// these records would overtake the timers and expiries that are due before them.
func (t *running) raiseCaps() error {
	r := t.replay
	if r.goal.Before == nil || len(t.caps.goal.AtMost) == 0 {
		return nil
	}
	q, place, err := t.nextInternal()
	isNext := t.mayTake(q) && place.Compare(&r.reached) <= 0
	if !isNext || place.Time < t.caps.latest {
		return err
	}
	isRaised := false
	for name, at := range t.caps.goal.AtMost {
		to := place.Time
		// The place of a delayed record moves no clock. The application then waits for a survey, and
		// may not have closed the windows that the surveys of a replay would.
		if passed, isKnown := t.caps.passed[name]; isKnown {
			to = max(at, min(to, passed))
		}
		isRaised = isRaised || at < to
		t.caps.goal.AtMost[name] = to
	}
	// New caps cost the task a step. If each step set them, it would never take the record.
	if isRaised {
		return t.setCaps(t.caps.goal)
	}
	return nil
}
