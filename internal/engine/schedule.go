package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// A Schedule is a set of timers that a store keeps. A timer is deleted in the transaction in which
// it fires, so the store says what is left after a step, an abort or a move.
//
// Stream time does not jump over such a timer. Before a record moves it, it goes to each timer in
// between. So timers and records come in the order of their times, and a timer finds the entries
// that had not expired at its time.
type Schedule struct {
	Store string
	Kind  ClockKind
	Node  *graph.Node
	// Due has the time of the first timer; the largest time if there is none.
	Due *int64
	// Fire calls the function of the first timer. It removes the timer even if that fails.
	Fire func() error
}

// AddSchedule registers a schedule until the operators are built again. It returns false if the
// store has one already.
func (t *Context) AddSchedule(s Schedule) bool {
	if slices.ContainsFunc(t.schedules, func(other Schedule) bool { return other.Store == s.Store }) {
		return false
	}
	t.schedules = append(t.schedules, s)
	return true
}

// HasSchedule reports whether a node has a schedule of a kind.
func (t *Task) HasSchedule(n *graph.Node, kind ClockKind) bool {
	return slices.ContainsFunc(t.schedules, func(s Schedule) bool { return s.Node == n && s.Kind == kind })
}

// nextScheduled returns the schedule of a kind whose first timer is the earliest, and this time.
func (t *Task) nextScheduled(kind ClockKind) (next *Schedule, due int64) {
	due = noTimer
	for i := range t.schedules {
		if s := &t.schedules[i]; s.Kind == kind && *s.Due < due {
			next, due = s, *s.Due
		}
	}
	return next, due
}

// scheduled returns when the first timer of a kind is due.
func (t *Task) scheduled(kind ClockKind) int64 {
	_, due := t.nextScheduled(kind)
	return due
}

// fireScheduled fires the timers that are due at a time, until the step ends.
func (t *Task) fireScheduled(kind ClockKind, now int64) {
	for {
		s, due := t.nextScheduled(kind)
		if s == nil || due > now || t.yield() {
			return
		}
		t.hasUncommitted = true
		t.setTimerRec(due)
		t.call(&Timer{node: s.Node, f: func(int64) error { return s.Fire() }}, due)
	}
}

// reachScheduled moves stream time to the first timer, if that is due by a time, and does what is
// due then. from is as for beginStep.
func (t *Task) reachScheduled(by, from int64) bool {
	s, due := t.nextScheduled(StreamClock)
	if s == nil || due > by {
		return false
	}
	t.context().SetWeight(1)
	t.beginStep(from)
	if due > t.streamTime {
		t.streamTime, t.newest, t.hasUncommitted = due, max(t.newest, due), true
		*t.context().Clock(meta.IdleClock) = due // no offset has this time yet
	}
	t.expireAndFire()
	t.settle()
	return true
}
