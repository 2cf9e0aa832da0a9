package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Keyed timers are rows of a store. A timer is deleted in the transaction in which it fires, so the
// store says what is left after a step, an abort or a move.
//
// Stream time does not jump over such a timer. Before a record moves it, it goes to each timer in
// between. So timers and records come in the order of their times, and a timer finds the entries
// that had not expired at its time.

// AddKeyedTimers registers the timers of a store, until the operators are built again. kind is
// KeyedTimers or KeyedWallTimers. due has the time of the first timer, or Never. fire calls that
// timer's function, and removes the timer even if it fails. The result is false if the store is
// registered already.
func (t *Context) AddKeyedTimers(n *graph.Node, kind Kind, store string, due *int64, fire func() error) bool {
	if slices.ContainsFunc(t.agenda.items, func(x *Item) bool { return x.fire != nil && x.store == store }) {
		return false
	}
	x := Item{Node: n, store: store, fire: fire, Due: func() int64 { return *due },
		Run: func(*Rec) { t.task().fireKeyed(kind) }}
	if !kind.IsOnWall() {
		x.Time = &t.clock
	}
	t.agenda.add(kind, x)
	return true
}

// fireKeyed fires the timers of a kind that are due, until the step ends. Those of all stores come
// in the order of their times.
func (t *Task) fireKeyed(kind Kind) {
	for {
		x, due := first(t.agenda.of(kind))
		if x == nil || due > t.steps.now || t.yield() {
			return
		}
		t.call(x.Node, due, x.fire)
	}
}

// hasTimerBy reports whether a keyed timer of stream time is due by a time.
func (t *Task) hasTimerBy(at int64) bool {
	x, due := first(t.agenda.of(KeyedTimers))
	return x != nil && due <= at
}

// reachTimer moves stream time to the first keyed timer, if that is due by a time, and does what is
// due then. from is as for beginStep.
func (t *Task) reachTimer(by, from int64) bool {
	if !t.hasTimerBy(by) {
		return false
	}
	t.context().SetWeight(1)
	t.beginStep(from)
	if due := firstDue(t.agenda.of(KeyedTimers)); due > t.streamTime {
		t.streamTime, t.newest, t.hasUncommitted = due, max(t.newest, due), true
		*t.context().Clock(meta.IdleClock) = due // no offset has this time yet
	}
	t.runStreamItems()
	t.settle()
	return true
}
