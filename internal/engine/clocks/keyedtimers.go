package clocks

import (
	"iter"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Keyed timers are rows of a store. A timer is deleted in the transaction in which it fires, so the
// store says what is left after a step, an abort or a move.
//
// A clock does not jump over such a timer. Before a record moves it, it goes to each timer in
// between. So timers and records come in the order of their times, and a timer finds the entries
// that had not expired at its time.

// addKeyedTimers is Operators.AddKeyedTimers.
func (ag *agenda) addKeyedTimers(
	n *graph.Node, kind Kind, store string, due *int64, fire func() error, all iter.Seq[[]byte],
) bool {
	if slices.ContainsFunc(ag.items, func(x *Item) bool { return x.fire != nil && x.store == store }) {
		return false
	}
	x := ag.add(kind, Item{Node: n, store: store, fire: fire, Due: func() int64 { return *due },
		Run: func(*current.Rec) { ag.fireKeyed(kind) }, Waiting: all})
	if !kind.IsOnWall() {
		x.Time, x.Hold = &ag.processors[n].Clock, x.Due
		ag.addHold(x, n)
	}
	return true
}

// fireKeyed fires the timers of a kind that are due, until the step ends. Those of all stores come
// in the order of their times.
func (ag *agenda) fireKeyed(kind Kind) {
	for {
		var next *Item
		at := int64(Never)
		for _, x := range ag.of(kind) {
			if due := x.Due(); due < at && due <= ag.clockOf(x) && !x.waitsForCalls() {
				next, at = x, due
			}
		}
		if next == nil || ag.yield() {
			return
		}
		ag.call(next.Node, kind, at, next.fire)
	}
}

// endLastTimersAt sets Item.Last of the keyed timers that were added last.
func (ag *agenda) endLastTimersAt(last func(*graph.Node) int64) *graph.Node {
	items := ag.of(KeyedTimers)
	x := items[len(items)-1]
	x.Last = func() int64 { return last(x.Node) }
	return x.Node
}
