package engine

import (
	"fmt"
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// ClockKind is the kind of time that a timer follows.
type ClockKind uint8

// The two kinds of time.
const (
	StreamClock ClockKind = iota
	WallClock
)

// noTimer is the due time of something that is never due.
const noTimer = math.MaxInt64

// Timer is a schedule that Every has started.
type Timer struct {
	every, due int64 // ms
	number     int64 // counts the timers since the operators were built
	kind       ClockKind
	node       *graph.Node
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
func (t *Context) Every(every int64, kind ClockKind, n *graph.Node, f func(now int64) error) (*Timer, error) {
	if every < 1 {
		return nil, fmt.Errorf("a timer's interval must be at least 1 ms, not %d", every)
	}
	t.lastTimer++
	tm := &Timer{number: t.lastTimer, every: every, kind: kind, node: n, f: f}
	if kind == WallClock {
		tm.due = span.Add(t.env.Wall(), every)
	} else {
		if t.isPaused {
			tm.resume(t.task().firedUpTo(tm))
		}
		t.due = min(t.due, tm.due)
	}
	// Remove stopped timers, in a new slice: fire may be iterating over the old one.
	if slices.ContainsFunc(t.timers, isStopped) {
		t.timers = slices.DeleteFunc(slices.Clone(t.timers), isStopped)
	}
	t.timers = append(t.timers, tm)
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
	if tm.number <= t.steps.fired {
		return t.streamTime
	}
	return t.steps.done
}

// resumeTimers calls resume for all timers of stream time.
func (t *Task) resumeTimers() {
	t.due = noTimer
	for _, tm := range t.timers {
		if tm.kind == StreamClock {
			tm.resume(t.firedUpTo(tm))
			t.due = min(t.due, tm.due)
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
	t.pin()
	t.beginStep(t.steps.from)
	t.fire(WallClock, wall)
	return nil
}

// NextWall returns when the next timer of the wall clock is due, in ms; the largest time if there
// is none. wall is the present time. If the clock was set back, each timer is due after one
// interval at the latest.
func (t *Task) NextWall(wall int64) int64 {
	next := int64(noTimer)
	if t.steps.isUnfinished || t.halt.Rests {
		return next
	}
	for _, tm := range t.timers {
		if tm.kind == WallClock && !tm.stopped {
			tm.due = min(tm.due, span.Add(wall, tm.every))
			next = min(next, tm.due)
		}
	}
	return min(next, t.scheduled(WallClock))
}

// firing is a loop over the timers, which may take several steps.
type firing struct {
	kind ClockKind
	now  int64
	rest []*Timer // nil if there is no loop
}

// fire calls the timers of a kind that are due. Timers that they start are not called in the same
// loop. So a timer that replaces itself cannot run for ever.
func (t *Task) fire(kind ClockKind, now int64) {
	t.steps.firing = firing{kind, now, t.timers}
	if t.timers == nil {
		t.steps.firing.rest = []*Timer{} // there may be schedules
	}
	t.fireRest()
}

// fireRest goes on with the loop of fire, until the step ends.
func (t *Task) fireRest() {
	s := &t.steps
	kind, now := s.firing.kind, s.firing.now
	for ; len(s.firing.rest) > 0; s.firing.rest = s.firing.rest[1:] {
		tm := s.firing.rest[0]
		if tm.kind != kind || tm.stopped {
			continue
		}
		if tm.due > now || tm.due == noTimer {
			continue
		}
		if t.yield() {
			return
		}
		if kind == StreamClock {
			tm.due, s.fired = nextMultiple(now, tm.every), tm.number
		} else {
			missed := (now - tm.due) / tm.every
			tm.due = span.Add(tm.due+missed*tm.every, tm.every)
		}
		t.hasUncommitted = true
		t.setTimerRec(now)
		t.call(tm, now)
	}
	if kind == WallClock {
		t.fireScheduled(kind, now)
	}
	if !s.isUnfinished {
		s.firing.rest = nil
	}
	if kind == StreamClock {
		s.done, s.fired, t.due = now, 0, noTimer
		for _, tm := range t.timers {
			if tm.kind == StreamClock && !tm.stopped {
				t.due = min(t.due, tm.due)
			}
		}
	}
}

func (t *Task) call(tm *Timer, now int64) {
	var err error
	t.context().SetNode(tm.node)
	before := t.context().SetWeight(1)
	if t.context().Guarded(tm.node) {
		t.context().Guard(tm.node, &t.rec, func() { err = tm.f(now) })
	} else {
		err = tm.f(now)
	}
	t.context().SetWeight(before)
	if err != nil {
		t.context().Fail("process", tm.node, &t.rec, err)
	}
}
