package clocks

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// At the end of the input, sources take the goal of a progress.Round as their watermark. Surveys
// turn that into a watermark for each input. The task then nudges all its clocks together from one
// due time to the next, each no further than its own watermark. These steps need no survey.

// ending is a task's part in the end of the input.
type ending struct {
	round   *progress.Round // nil unless the input has ended
	isPaced bool            // see Goal
	inputs  []endedInput

	// The last round with a goal, as it is committed.
	input, goal, depth, planned *int64
	// lastTimers has, by processor, the latest keyed timer that the end waits for; -1 stands for
	// all. Later ones were set by the processor's own timers meanwhile, which could go on for ever.
	// See TestEndIsNotExtendedByWorkThatComesAgain.
	lastTimers map[*graph.Node]*int64
}

// endedInput has the watermark of an input during a round.
type endedInput struct {
	reached   int64
	next, end int64 // next holds once the task has processed all offsets before end
}

// watermark returns the watermark for a task that has processed all offsets before one.
func (in endedInput) watermark(offset int64) int64 {
	if offset >= in.end {
		return max(in.reached, in.next)
	}
	return in.reached
}

func (e *ending) hasGoal() bool { return e.round != nil && e.round.Goal >= 0 }

// furthestGoal returns the latest goal that the task knows of, or -1. The committed one counts too,
// since the results of a run that was killed may still wait in a topic. MaxAhead would drop them.
// See TestMaxAheadDropsNoResultOfTheEnd.
func (e *ending) furthestGoal() int64 {
	if e.hasGoal() {
		return max(e.round.Goal, *e.goal)
	}
	return *e.goal
}

func (e *ending) committed() progress.Round {
	return progress.Round{Input: *e.input, Goal: *e.goal, Depth: int(*e.depth), Planned: *e.planned}
}

// openEnding is called once, before the committed marks are read.
func (gl *goals) openEnding() {
	gl.ending = ending{inputs: make([]endedInput, len(gl.sub.Inputs)), lastTimers: make(map[*graph.Node]*int64),
		input:   gl.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.End.Input }),
		goal:    gl.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.End.Goal }),
		depth:   gl.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.End.Depth }),
		planned: gl.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.End.Planned })}
	for n := range gl.agenda.processors {
		gl.ending.lastTimers[n] = gl.carried.Mark(meta.LastTimer.Of(n.Name))
	}
}

// setRound takes over Goal.Round. beginRound must follow once the operators have begun.
func (gl *goals) setRound(r *progress.Round, isPaced bool) {
	gl.ending.round, gl.ending.isPaced = r, isPaced
	gl.queues.ExpectNoMore(r != nil)
}

// beginRound is called for a new round, and whenever the operators begin again.
func (gl *goals) beginRound() {
	e := &gl.ending
	for i := range e.inputs {
		e.inputs[i] = endedInput{reached: -1, next: -1}
	}
	if !e.hasGoal() || len(gl.limits.gates) == 0 || *e.round == e.committed() {
		return
	}
	r := e.round
	*e.input, *e.goal, *e.depth, *e.planned = r.Input, r.Goal, int64(r.Depth), r.Planned
	gl.noteChange()
	for n, last := range e.lastTimers {
		if r.Depth == 0 {
			*last = -1
		} else if *last < 0 { // event time is about to pass the last record
			*last = gl.lastTimerOf(n)
		}
	}
}

// lastTimerOf returns the time of a processor's last keyed timer; 0 if it has none.
func (gl *goals) lastTimerOf(n *graph.Node) (at int64) {
	for _, x := range gl.agenda.of(KeyedTimers) {
		if x.Node == n {
			at = max(at, x.Last())
		}
	}
	return at
}

// awaitTimers is Operators.AwaitTimers.
func (gl *goals) awaitTimers(latest func(limit int64) int64) (noteSet func(at int64)) {
	node := gl.agenda.endLastTimersAt(func(n *graph.Node) int64 {
		if last := *gl.ending.lastTimers[n]; last >= 0 {
			return latest(last)
		}
		return latest(Never - 1)
	})
	last := gl.ending.lastTimers[node]
	return func(at int64) {
		isByOwnTimer := gl.agenda.inTimer != 0 && gl.agenda.timerOf == node
		if *last >= 0 && !isByOwnTimer && at != Never {
			*last = max(*last, at)
		}
	}
}

// deriveRoundWatermarks takes the watermarks of a round from a survey. It reports whether the task
// can go on.
func (gl *goals) deriveRoundWatermarks(s *progress.Survey) bool {
	e := &gl.ending
	if !e.hasGoal() || !s.HasOffsets {
		return false
	}
	for i, in := range gl.sub.Inputs {
		end, hasEnd := s.End(gl.partitionOf(i))
		if !hasEnd || !gl.env.Plan.TakesGoal(in.Node, *e.round) {
			continue
		}
		x := endedInput{reached: e.inputs[i].watermark(gl.queues.Next(i))}
		if in.HasUpstream() {
			x.next, x.end = s.WatermarkIn(*e.round, in.Node), end
		} else {
			// A source that stops before its end never reaches that end, and would get no goal.
			x.next, x.end = e.round.Goal, min(end, s.Limit(gl.partitionOf(i)))
		}
		e.inputs[i] = x
	}
	canStep := !e.isPaced && gl.nextStop() != Never
	gl.limits.staleIf(canStep)
	return canStep
}

// goalOf returns how far the round lets the clock of an item go for now.
func (gl *goals) goalOf(x *Item) int64 {
	if x.Time.ofTask && gl.agenda.newest < 0 && gl.agenda.pendingAt(x) == Never {
		return -1 // a periodic timer must not begin to fire in a task that has had no record
	}
	g := gl.limits.gateOf(x.Time)
	watermark := g.least(func(i int) int64 {
		return max(gl.limits.watermarkOf(g, i), gl.ending.inputs[i].watermark(gl.queues.Next(i)))
	})
	return min(watermark.At, gl.ending.round.Goal)
}

// nextStop returns the time to which the next step of a round takes the clocks; Never if none can
// move.
func (gl *goals) nextStop() int64 {
	if !gl.ending.hasGoal() || gl.agenda.steps.isUnfinished {
		return Never
	}
	// The result of a call may set a timer that comes before the next stop.
	if gl.calls.OweState() {
		return Never
	}
	stop := int64(Never)
	for _, x := range gl.agenda.items {
		if x.Time == nil {
			continue
		}
		if goal := gl.goalOf(x); goal > max(x.Time.Now(), x.Time.nudged) {
			stop = min(stop, gl.stopFor(x, goal), gl.ending.round.Goal)
		}
	}
	return stop
}

// stopFor returns where an item needs its clock to stop on the way to a goal, or Never.
func (gl *goals) stopFor(x *Item, goal int64) int64 {
	now, due := max(x.Time.Now(), x.Time.nudged), gl.agenda.pendingAt(x)
	isPeriodic := x.kind >= Expiry
	switch {
	case due > goal:
		return Never
	case due <= now, isPeriodic && now < 0: // it runs whenever the clock moves
		return Never
	case isPeriodic && (goal-due)/exactSteps > gl.agenda.intervalOf(x): // as in stepOf
		// Too many due times are ahead to stop at each.
		return max(due, now+(goal-now)/timerSteps)
	}
	return due
}

// nudgeToStop lets the clocks go to the next stop, and reports whether there was one. The next step
// moves them.
func (gl *goals) nudgeToStop() bool {
	stop := gl.nextStop()
	if stop == Never {
		return false
	}
	for _, x := range gl.agenda.items {
		if x.Time != nil {
			gl.nudgeClock(x.Time, min(stop, gl.goalOf(x)))
		}
	}
	gl.limits.setStale(true)
	return true
}

// followRound is nudgeToStop for a task that sets its own pace.
func (gl *goals) followRound() bool { return !gl.ending.isPaced && gl.nudgeToStop() }
