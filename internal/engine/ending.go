package engine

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
	// lastTimers has, by processor, the latest keyed timer that the end waits for; -1 stands for all.
	// Later ones were set by the processor's own timers meanwhile, which could go on for ever.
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
// since the results of a run that was killed may still wait in a topic.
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
func (t *Task) openEnding() {
	t.ending = ending{inputs: make([]endedInput, len(t.sources)), lastTimers: make(map[*graph.Node]*int64),
		input:   t.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.End.Input }),
		goal:    t.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.End.Goal }),
		depth:   t.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.End.Depth }),
		planned: t.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.End.Planned })}
	for n := range t.processors {
		t.ending.lastTimers[n] = t.carried.Mark(meta.LastTimer.Of(n.Name))
	}
}

// setRound takes over Goal.Round.
func (t *Task) setRound(r *progress.Round, isPaced bool) (err error) {
	t.ending.round, t.ending.isPaced = r, isPaced
	t.queues.ExpectNoMore(r != nil)
	if r == nil || t.failed != nil || !t.hasBegun {
		return nil
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	t.beginRound()
	return nil
}

// beginRound is called for a new round, and whenever the operators begin again.
func (t *Task) beginRound() {
	e := &t.ending
	for i := range e.inputs {
		e.inputs[i] = endedInput{reached: -1, next: -1}
	}
	if !e.hasGoal() || len(t.limits.gates) == 0 || *e.round == e.committed() {
		return
	}
	r := e.round
	*e.input, *e.goal, *e.depth, *e.planned = r.Input, r.Goal, int64(r.Depth), r.Planned
	t.hasUncommitted = true
	for n, last := range e.lastTimers {
		if r.Depth == 0 {
			*last = -1
		} else if *last < 0 { // event time is about to pass the last record
			*last = t.lastTimerOf(n)
		}
	}
}

// lastTimerOf returns the time of a processor's last keyed timer; 0 if it has none.
func (t *Task) lastTimerOf(n *graph.Node) (at int64) {
	for _, x := range t.agenda.of(KeyedTimers) {
		if x.Node == n {
			at = max(at, x.Last())
		}
	}
	return at
}

// AwaitTimers makes the end of the input wait for the timers of stream time that AddKeyedTimers has
// just registered. latest returns the time of the last timer up to a limit, or -1. The store must
// call the result for each timer that is set.
func (t *Context) AwaitTimers(latest func(limit int64) int64) (noteSet func(at int64)) {
	items := t.agenda.of(KeyedTimers)
	x := items[len(items)-1]
	last := t.ending.lastTimers[x.Node]
	x.Last = func() int64 {
		if *last < 0 {
			return latest(Never - 1)
		}
		return latest(*last)
	}
	return func(at int64) {
		isByOwnTimer := t.inTimer != 0 && t.timerOf == x.Node
		if *last >= 0 && !isByOwnTimer && at != Never {
			*last = max(*last, at)
		}
	}
}

// lendGoal takes the watermarks of a round from a survey. It reports whether the task can go on.
func (t *Task) lendGoal(s *progress.Survey) bool {
	e := &t.ending
	if !e.hasGoal() || !s.HasOffsets {
		return false
	}
	for i, in := range t.Sub.Inputs {
		end, hasEnd := s.End(t.partitionOf(i))
		if !hasEnd || !t.env.Plan.TakesGoal(in.Node, *e.round) {
			continue
		}
		x := endedInput{reached: e.inputs[i].watermark(t.queues.Next(i))}
		if in.HasUpstream() {
			x.next, x.end = s.WatermarkIn(*e.round, in.Node), end
		} else {
			x.next, x.end = e.round.Goal, min(end, s.Limit(t.partitionOf(i)))
		}
		e.inputs[i] = x
	}
	canStep := !e.isPaced && t.nextStop() != Never
	t.limits.isStale = t.limits.isStale || canStep
	return canStep
}

// goalOf returns how far the round lets the clock of an item go for now.
func (t *Task) goalOf(x *Item) int64 {
	if x.Time.ofTask && t.newest < 0 && t.pendingAt(x) == Never {
		return -1 // a periodic timer must not begin to fire in a task that has had no record
	}
	g := x.Time.gate
	watermark := g.least(func(i int) int64 {
		return max(t.watermarkOf(g, i), t.ending.inputs[i].watermark(t.queues.Next(i)))
	})
	return min(watermark.At, t.ending.round.Goal)
}

// nextStop returns the time to which the next step of a round takes the clocks; Never if none can
// move.
func (t *Task) nextStop() int64 {
	if !t.ending.hasGoal() || t.steps.isUnfinished {
		return Never
	}
	// The result of a call may set a timer that comes before the next stop.
	if t.calls.OweState() {
		return Never
	}
	stop := int64(Never)
	for _, x := range t.agenda.items {
		if x.Time == nil {
			continue
		}
		if goal := t.goalOf(x); goal > max(x.Time.Now(), x.Time.nudged) {
			stop = min(stop, t.stopFor(x, goal), t.ending.round.Goal)
		}
	}
	return stop
}

// stopFor returns where an item needs its clock to stop on the way to a goal, or Never.
func (t *Task) stopFor(x *Item, goal int64) int64 {
	now, due := max(x.Time.Now(), x.Time.nudged), t.pendingAt(x)
	isPeriodic := x.kind >= Expiry
	switch {
	case due > goal:
		return Never
	case due <= now, isPeriodic && now < 0: // it runs whenever the clock moves
		return Never
	case isPeriodic && (goal-due)/exactSteps > t.intervalOf(x): // as in stepOf
		return max(due, now+(goal-now)/timerSteps)
	}
	return due
}

// nudgeToStop lets the clocks go to the next stop, and reports whether there was one. The next step
// moves them.
func (t *Task) nudgeToStop() bool {
	stop := t.nextStop()
	if stop == Never {
		return false
	}
	for _, x := range t.agenda.items {
		if x.Time != nil {
			x.Time.nudge(min(stop, t.goalOf(x)))
		}
	}
	t.limits.isStale = true
	return true
}

// followRound is nudgeToStop for a task that sets its own pace.
func (t *Task) followRound() bool { return !t.ending.isPaced && t.nudgeToStop() }

// NextStepToGoal returns the event time to which StepToGoal would advance, or Never.
func (t *Task) NextStepToGoal() (at int64, err error) {
	defer t.recoverError("process", &err)
	t.globals.Pin()
	return t.nextStop(), nil
}

// StepToGoal lets Process advance to the next time at which something is due. It is for a driver
// whose plan has no races, and which must therefore keep the results of its tasks in order itself.
func (t *Task) StepToGoal() (err error) {
	defer t.recoverError("process", &err)
	t.globals.Pin()
	t.nudgeToStop()
	return nil
}

// Remains returns what the task has left after a round. It reads all that waits, so call it only
// at rest. After an error, the task must be rolled back or closed.
func (t *Task) Remains() (r progress.Remains, err error) {
	if t.failed != nil {
		return r, t.failed
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	isBusy := t.steps.isUnfinished || t.calls.AreInFlight()
	r = progress.Remains{Committed: t.ending.committed(), Newest: -1, IsBusy: isBusy, Sub: t.Sub.ID}
	for _, x := range t.agenda.items {
		isUnused := x.kind == PeriodicTimers && !t.hasTimers(x.Node)
		if x.Time == nil || isUnused || r.IsBusy {
			continue
		}
		r.Newest = max(r.Newest, t.newestFor(x))
		if w, ok := t.waitingIn(x); ok {
			r.Waiting = append(r.Waiting, w)
		}
	}
	return r, nil
}

// newestFor returns the time to which the input has brought an item; -1 if it has had none.
func (t *Task) newestFor(x *Item) int64 {
	g := x.Time.gate
	newest := max(x.Time.Now(), t.newestKnown(g, g.Lenders(false)))
	if x.kind == HeldResults || !t.distrusts(newest) {
		return newest
	}
	// No filter keeps a record of next year from the clocks of TTLs and timers. As the goal of all
	// tasks, its time would empty their tables.
	trusted, _ := t.ownNewest(g.Lenders(false), t.trustedTime, func(*graph.Node) int64 { return -1 })
	if x.kind == KeyedTimers && x.Due() != Never {
		return max(trusted, 0) // without any time, no round would follow
	}
	return trusted
}

// waitingIn returns the results of an item that the end of the input waits for, if there are any.
func (t *Task) waitingIn(x *Item) (w progress.Waiting, ok bool) {
	if x.Last == nil || x.Due() == Never {
		return w, false
	}
	last := x.Last()
	if last < 0 {
		return w, false
	}
	// What is overdue is sent when the clock next moves.
	goalFor := func(due int64) int64 { return x.Time.gate.GoalFor(max(due, x.Time.Now()+1)) }
	w = progress.Waiting{Node: x.Node.Label(), Depth: t.env.Plan.Depth(x.holder), First: goalFor(x.Due()),
		Last: goalFor(last), AreTimers: x.kind == KeyedTimers}
	return w, w.Last != Never
}
