package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// addExpiry adds an item for each store with a TTL. It looks for expired entries eight times in a
// TTL, at the multiples of this interval since 1970.
func (t *Task) addExpiry() {
	for slot, d := range t.Sub.Stores {
		if d.TTL <= 0 {
			continue
		}
		x := t.agenda.add(Expiry, Item{Time: &t.clock, store: d.Name})
		if i := slices.IndexFunc(t.Sub.Nodes, func(n *graph.Node) bool { return n.WrittenStore == d.Name }); i >= 0 {
			x.Node = t.Sub.Nodes[i]
		}
		x.Due = func() int64 { return x.nextExpiry }
		x.Run = func(*Rec) { t.expire(x, slot) }
		t.planExpiry(x, t.steps.done)
	}
}

// planExpiry sets the first look after a stream time.
func (t *Task) planExpiry(x *Item, after int64) {
	x.nextExpiry = nextMultiple(after, max(1, t.Sub.Stores[t.byName[x.store]].TTL/8))
}

// expire removes the expired entries of a store, until the step ends.
func (t *Task) expire(x *Item, slot int) {
	t.setTimerRec(t.streamTime)
	before := t.context().SetWeight(0) // no operator does this work
	for !t.yield() {
		if !t.stores[slot].Expire(t.streamTime, 1) {
			t.planExpiry(x, t.streamTime)
			break
		}
	}
	t.context().SetWeight(before)
}
