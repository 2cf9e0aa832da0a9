package engine

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Timer is a schedule that Every has started.
type Timer struct {
	every, due int64 // ms
	number     int64 // counts the timers since the operators were built
	kind       Kind  // PeriodicTimers or PeriodicWallTimers
	node       *graph.Node
	item       *Item // of its processor, for stream time
	f          func(now int64) error
	stopped    bool
}

// Stop ends the schedule.
func (tm *Timer) Stop() { tm.stopped = true }

// Every calls f at intervals of every ms; every must be at least 1. A timer of stream time is first
// due as soon as stream time is known, and then at the multiples of every since 1970. A timer of
// the wall clock is first due after one interval. If several times have passed at once, f is called
// only once.
//
// An operator may start a timer of stream time when it begins, when stream time is already known
// from a commit. This timer is first due at the next multiple. So a restart or a rollback causes no
// additional calls.
func (t *Context) Every(every int64, kind Kind, n *graph.Node, f func(now int64) error) (*Timer, error) {
	if every < 1 {
		return nil, fmt.Errorf("a timer's interval must be at least 1 ms, not %d", every)
	}
	t.lastTimer++
	tm := &Timer{number: t.lastTimer, every: every, kind: kind, node: n, f: f}
	if kind == PeriodicWallTimers {
		tm.due = span.Add(t.env.Wall(), every)
		t.processors[n].hasUsedWall = true
	} else {
		items := t.agenda.of(PeriodicTimers)
		tm.item = items[slices.IndexFunc(items, func(x *Item) bool { return x.Node == n })]
		if t.isInitializing {
			tm.resume(t.task().firedUpTo(tm))
		}
		t.processors[n].due = min(t.processors[n].due, tm.due)
	}
	// Remove stopped timers, in a new slice: firePeriodic may be iterating over the old one.
	if slices.ContainsFunc(t.timers, isStopped) {
		t.timers = slices.DeleteFunc(slices.Clone(t.timers), isStopped)
	}
	t.timers = append(t.timers, tm)
	if kind == PeriodicTimers && !t.queues.AllMeet() {
		t.task().findMeetings()
	}
	return tm, nil
}

func isStopped(tm *Timer) bool { return tm.stopped }

// resume sets when a timer of stream time is due, as if it had run until streamTime.
func (tm *Timer) resume(streamTime int64) {
	tm.due = 0
	if streamTime >= 0 {
		tm.due = nextMultiple(streamTime, tm.every)
	}
}

// firedUpTo returns the stream time up to which a timer has fired.
func (t *Task) firedUpTo(tm *Timer) int64 {
	c := t.processors[tm.node]
	if tm.number <= t.steps.fired {
		return c.Now()
	}
	return c.lastDone()
}

// hasTimers reports whether a processor has timers of stream time. Nil stands for any.
func (t *Task) hasTimers(n *graph.Node) bool {
	return slices.ContainsFunc(t.agenda.of(KeyedTimers), func(x *Item) bool { return n == nil || x.Node == n }) ||
		slices.ContainsFunc(t.timers, func(tm *Timer) bool { return tm.item != nil && (n == nil || tm.node == n) })
}

// resumeTimers calls resume for all timers of stream time.
func (t *Task) resumeTimers() {
	for _, tm := range t.timers {
		if tm.kind == PeriodicTimers {
			tm.resume(t.firedUpTo(tm))
		}
	}
	t.planPeriodic()
}

// planPeriodic notes when the first timer of stream time of each processor is due.
func (t *Task) planPeriodic() {
	for _, x := range t.agenda.of(PeriodicTimers) {
		t.processors[x.Node].due = Never
	}
	for _, tm := range t.timers {
		if c := t.processors[tm.node]; tm.kind == PeriodicTimers && !tm.stopped {
			c.due = min(c.due, tm.due)
		}
	}
}

// Punctuate fires the timers that are due by the wall clock, in ms.
func (t *Task) Punctuate(wall int64) (err error) {
	if t.failed != nil || t.commitFirst {
		return t.failed
	}
	if t.NextWall(wall) > wall {
		return nil
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	t.beginStep()
	t.calls.Turns().NoteWallTimers(t.processed)
	t.runItems(t.wallItems(), wall)
	t.limits.isStale = t.limits.isStale || t.limits.followsHolds
	return nil
}

// NextWall returns when the next timer of the wall clock is due, in ms; the largest time if there
// is none. wall is the present time. If the clock was set back, each timer is due after one
// interval at the latest.
func (t *Task) NextWall(wall int64) int64 {
	isBusy := t.steps.isUnfinished || t.calls.IsBlocked()
	if isBusy || t.halt.Rests || t.calls.Turns().MustWallTimersWait(t.processed, t.hasWallTimerBefore) {
		return Never
	}
	for _, tm := range t.timers {
		if tm.kind.IsOnWall() {
			tm.due = min(tm.due, span.Add(wall, tm.every))
		}
	}
	return firstDue(t.wallItems())
}

// addPeriodicTimers adds an item for each processor's timers of stream time, and one for all timers
// of the wall clock.
func (t *Task) addPeriodicTimers() {
	for _, n := range t.Sub.Nodes {
		if c := t.processors[n]; c != nil {
			c.due = Never
			x := t.agenda.add(PeriodicTimers, Item{Node: n, Time: &c.OperatorTime, Due: func() int64 { return c.due },
				Run: func(*Rec) { t.firePeriodic(PeriodicTimers) }})
			x.Hold = func() int64 { return t.pendingAt(x) }
			t.addHold(x, n)
		}
	}
	t.agenda.add(PeriodicWallTimers, Item{Due: t.nextWallTimer, Run: func(*Rec) { t.firePeriodic(PeriodicWallTimers) }})
}

// nextWallTimer returns when the first periodic timer of the wall clock is due.
func (t *Task) nextWallTimer() int64 {
	due := int64(Never)
	for _, tm := range t.timers {
		if tm.kind.IsOnWall() && !tm.stopped {
			due = min(due, tm.due)
		}
	}
	return due
}

// firePeriodic calls the timers of a kind that are due, until the step ends. Timers that they start
// are not called in the same loop. So a timer that replaces itself cannot run for ever.
func (t *Task) firePeriodic(kind Kind) {
	s := &t.steps
	if s.timers == nil {
		s.timers = t.timers
	}
	for hasSkipped := false; len(s.timers) > 0; s.timers = s.timers[1:] {
		tm, now := s.timers[0], s.now
		if tm.item != nil {
			now = tm.item.Time.Now()
		}
		if tm.kind != kind || tm.stopped || tm.due > now || tm.due == Never {
			continue
		}
		if tm.item != nil && tm.item.waitsForCalls() {
			hasSkipped = true // a commit could not tell that this one has not fired, and a later one has
			continue
		}
		if !hasSkipped && t.yield() {
			return
		}
		if kind.IsOnWall() {
			missed := (now - tm.due) / tm.every
			tm.due = span.Add(tm.due+missed*tm.every, tm.every)
		} else {
			tm.due, s.fired, tm.item.nextStep = nextMultiple(now, tm.every), tm.number, span.Add(now, 1)
			tm.item.runs++
		}
		t.call(tm.node, kind, now, func() error { return tm.f(now) })
	}
	if !s.isUnfinished {
		s.timers = nil
	}
	if !kind.IsOnWall() {
		s.fired = 0
		t.planPeriodic()
	}
}

// call runs the function of a node's timer at a time.
func (t *Task) call(n *graph.Node, kind Kind, at int64, f func() error) {
	var err error
	t.hasUncommitted, t.inTimer, t.timerOf = true, kind, n
	t.current.BeginTimer(at)
	t.current.SetNode(n)
	before := t.current.SetWeight(1)
	if t.drops.Guarded(n) {
		t.drops.Guard(n, t.current.Rec(), func() { err = f() })
	} else {
		err = f()
	}
	t.current.SetWeight(before)
	t.inTimer = 0
	if err != nil {
		t.drops.Fail("process", n, t.current.Rec(), err)
	}
}

// nextMultiple returns the first multiple of step after a time; Never if there is none.
func nextMultiple(at, step int64) int64 {
	if at/step >= Never/step {
		return Never
	}
	return (at/step + 1) * step
}
