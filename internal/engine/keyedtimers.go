package engine

import (
	"iter"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Keyed timers are rows of a store. A timer is deleted in the transaction in which it fires, so the
// store says what is left after a step, an abort or a move.
//
// A clock does not jump over such a timer. Before a record moves it, it goes to each timer in
// between. So timers and records come in the order of their times, and a timer finds the entries
// that had not expired at its time.

// AddKeyedTimers registers the timers of a store, until the operators are built again. kind is
// KeyedTimers or KeyedWallTimers. due has the time of the first timer, or Never. fire calls that
// timer's function, and removes the timer even if it fails. The result is false if the store is
// registered already. all is for Item.Waiting.
func (t *Context) AddKeyedTimers(
	n *graph.Node, kind Kind, store string, due *int64, fire func() error, all iter.Seq[[]byte],
) bool {
	if slices.ContainsFunc(t.agenda.items, func(x *Item) bool { return x.fire != nil && x.store == store }) {
		return false
	}
	x := t.agenda.add(kind, Item{Node: n, store: store, fire: fire, Due: func() int64 { return *due },
		Run: func(*Rec) { t.task().fireKeyed(kind) }, Waiting: all})
	if !kind.IsOnWall() {
		x.Time, x.Hold = &t.processors[n].OperatorTime, x.Due
		t.task().addHold(x, n)
	}
	return true
}

// fireKeyed fires the timers of a kind that are due, until the step ends. Those of all stores come
// in the order of their times.
func (t *Task) fireKeyed(kind Kind) {
	for {
		var next *Item
		at := int64(Never)
		for _, x := range t.agenda.of(kind) {
			if due := x.Due(); due < at && due <= t.clockOf(x) && !x.waitsForCalls() {
				next, at = x, due
			}
		}
		if next == nil || t.yield() {
			return
		}
		t.call(next.Node, kind, at, next.fire)
	}
}
