package clocks

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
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

// every is Operators.Every.
func (ag *agenda) every(every int64, kind Kind, n *graph.Node, f func(now int64) error) (*Timer, error) {
	if every < 1 {
		return nil, fmt.Errorf("a timer's interval must be at least 1 ms, not %d", every)
	}
	ag.lastTimer++
	tm := &Timer{number: ag.lastTimer, every: every, kind: kind, node: n, f: f}
	if kind == PeriodicWallTimers {
		tm.due = span.Add(ag.env.Wall(), every)
		ag.processors[n].hasUsedWall = true
	} else {
		items := ag.of(PeriodicTimers)
		tm.item = items[slices.IndexFunc(items, func(x *Item) bool { return x.Node == n })]
		if ag.current.IsInitializing() { // else each restart or rollback would cause one more call
			tm.resume(ag.firedUpTo(tm))
		}
		ag.processors[n].due = min(ag.processors[n].due, tm.due)
	}
	// Remove stopped timers, in a new slice: firePeriodic may be iterating over the old one.
	if slices.ContainsFunc(ag.timers, isStopped) {
		ag.timers = slices.DeleteFunc(slices.Clone(ag.timers), isStopped)
	}
	ag.timers = append(ag.timers, tm)
	if kind == PeriodicTimers && !ag.queues.AllMeet() {
		ag.findMeetings()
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
func (ag *agenda) firedUpTo(tm *Timer) int64 {
	c := ag.processors[tm.node]
	if tm.number <= ag.steps.fired { // it has fired in the unfinished step, and would fire twice
		return c.Now()
	}
	return c.lastDone()
}

// hasTimers reports whether a processor has timers of stream time. Nil stands for any.
func (ag *agenda) hasTimers(n *graph.Node) bool {
	isKeyed := func(x *Item) bool { return n == nil || x.Node == n }
	isPeriodic := func(tm *Timer) bool {
		isOfNode := n == nil || tm.node == n
		return tm.item != nil && isOfNode
	}
	return slices.ContainsFunc(ag.of(KeyedTimers), isKeyed) || slices.ContainsFunc(ag.timers, isPeriodic)
}

// resumeTimers calls resume for all timers of stream time.
func (ag *agenda) resumeTimers() {
	for _, tm := range ag.timers {
		if tm.kind == PeriodicTimers {
			tm.resume(ag.firedUpTo(tm))
		}
	}
	ag.planPeriodic()
}

// planPeriodic notes when the first timer of stream time of each processor is due.
func (ag *agenda) planPeriodic() {
	for _, x := range ag.of(PeriodicTimers) {
		ag.processors[x.Node].due = Never
	}
	for _, tm := range ag.timers {
		if c := ag.processors[tm.node]; tm.kind == PeriodicTimers && !tm.stopped {
			c.due = min(c.due, tm.due)
		}
	}
}

// nextWall is Clocks.NextWall.
func (ag *agenda) nextWall(wall int64) int64 {
	// Beside a kept call, a timer could make another one, and abort the work of all tasks again
	// (TestTimersWaitForAKeptCall).
	isBusy := ag.steps.isUnfinished || ag.calls.IsBlocked()
	if isBusy || ag.halt.rests {
		return Never
	}
	// The calls of timers can overlap for ever. A record that waits for them would never be taken
	// (TestRecordsAndCallsOfAWallTimerTakeTurns).
	if ag.calls.Turns().MustWallTimersWait(ag.current.Processed(), ag.hasWallTimerUpstream) {
		return Never
	}
	for _, tm := range ag.timers {
		if tm.kind.IsOnWall() { // the wall clock may have been set back
			tm.due = min(tm.due, span.Add(wall, tm.every))
		}
	}
	return firstDue(ag.wallItems())
}

// postponeTimers makes the periodic timers of the wall clock due later, by some ms.
func (ag *agenda) postponeTimers(by int64) {
	for _, tm := range ag.timers {
		if tm.kind.IsOnWall() {
			tm.due = span.Add(tm.due, by)
		}
	}
}

// hasWallTimerUpstream reports whether a node upstream of n has a pending timer on the wall clock.
func (ag *agenda) hasWallTimerUpstream(n *graph.Node) bool {
	upstream := n.Upstream()
	isPeriodic := func(tm *Timer) bool { return tm.kind.IsOnWall() && !tm.stopped && slices.Contains(upstream, tm.node) }
	isKeyed := func(x *Item) bool { return slices.Contains(upstream, x.Node) && x.Due() != Never }
	return slices.ContainsFunc(ag.timers, isPeriodic) || slices.ContainsFunc(ag.onWall(), isKeyed)
}

// findMeetings is called whenever the task may have got its first timer.
func (ag *agenda) findMeetings() {
	goesByAll := false
	for _, x := range ag.onStream() {
		isUsed := x.kind != PeriodicTimers || ag.hasTimers(x.Node)
		if isUsed && !goesByAll {
			goesByAll = !x.Time.link.plan.HasLimit
		}
	}
	ag.queues.FindMeetings(goesByAll)
}

// addPeriodicTimers adds an item for each processor's timers of stream time, and one for all timers
// of the wall clock.
func (ag *agenda) addPeriodicTimers() {
	for _, n := range ag.sub.Nodes {
		if c := ag.processors[n]; c != nil {
			c.due = Never
			x := ag.add(PeriodicTimers, Item{Node: n, Time: &c.Clock, Due: func() int64 { return c.due },
				Run: func(*current.Rec) { ag.firePeriodic(PeriodicTimers) }})
			x.Hold = func() int64 { return ag.pendingAt(x) }
			ag.addHold(x, n)
		}
	}
	ag.add(PeriodicWallTimers, Item{Due: ag.nextWallTimer,
		Run: func(*current.Rec) { ag.firePeriodic(PeriodicWallTimers) }})
}

// nextWallTimer returns when the first periodic timer of the wall clock is due.
func (ag *agenda) nextWallTimer() int64 {
	due := int64(Never)
	for _, tm := range ag.timers {
		if tm.kind.IsOnWall() && !tm.stopped {
			due = min(due, tm.due)
		}
	}
	return due
}

// firePeriodic calls the timers of a kind that are due, until the step ends. Timers that they start
// are not called in the same loop. So a timer that replaces itself cannot run for ever.
func (ag *agenda) firePeriodic(kind Kind) {
	s := &ag.steps
	if s.timers == nil {
		s.timers = ag.timers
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
			// No step may end after this timer. A commit notes only the last timer that has fired, so
			// the next owner would take this one for fired too.
			hasSkipped = true
			continue
		}
		if !hasSkipped && ag.yield() {
			return
		}
		if kind.IsOnWall() {
			missed := (now - tm.due) / tm.every
			tm.due = span.Add(tm.due+missed*tm.every, tm.every)
		} else {
			tm.due, s.fired, tm.item.nextStep = nextMultiple(now, tm.every), tm.number, span.Add(now, 1)
			tm.item.runs++
		}
		ag.call(tm.node, kind, now, func() error { return tm.f(now) })
	}
	if !s.isUnfinished {
		s.timers = nil
	}
	if !kind.IsOnWall() {
		s.fired = 0
		ag.planPeriodic()
	}
}

// call runs the function of a node's timer at a time.
func (ag *agenda) call(n *graph.Node, kind Kind, at int64, f func() error) {
	var err error
	ag.noteChange()
	ag.inTimer, ag.timerOf = kind, n
	ag.current.BeginTimer(at)
	ag.current.SetNode(n)
	before := ag.current.SetWeight(1)
	if ag.drops.Guarded(n) {
		ag.drops.Guard(n, ag.current.Rec(), func() { err = f() })
	} else {
		err = f()
	}
	ag.current.SetWeight(before)
	ag.inTimer = 0
	if err != nil {
		ag.drops.Fail("process", n, ag.current.Rec(), err)
	}
}

// nextMultiple returns the first multiple of step after a time; Never if there is none.
func nextMultiple(at, step int64) int64 {
	// The result would overflow, and the work would be due for ever (TestLargestTimeEndsNothing).
	if at/step >= Never/step {
		return Never
	}
	return (at/step + 1) * step
}
