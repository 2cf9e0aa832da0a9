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
		x := t.agenda.add(Expiry, Item{Node: t.writerOf(d.Name), Time: &t.storeClock(slot).OperatorTime, store: d.Name})
		x.Due = func() int64 { return x.nextExpiry }
		x.Run = func(*Rec) { t.expire(x, slot) }
	}
	t.resumeExpiry()
}

// writerOf returns the operator that writes a store, or nil.
func (t *Task) writerOf(store string) *graph.Node {
	for _, writes := range []func(n *graph.Node) bool{
		func(n *graph.Node) bool { return n.WrittenStore == store },
		func(n *graph.Node) bool {
			return slices.Contains(n.Stores, store) || slices.Contains(n.Together, store)
		},
	} {
		if i := slices.IndexFunc(t.Sub.Nodes, writes); i >= 0 {
			return t.Sub.Nodes[i]
		}
	}
	return nil
}

// holdDeletes gives the stores whose expiry sends deletes a hold: their next look.
func (t *Task) holdDeletes() {
	for _, x := range t.agenda.of(Expiry) {
		if !t.isSilent(x) {
			x.Hold = func() int64 { return t.pendingAt(x) }
			t.addHold(x, x.Node)
		}
	}
}

// resumeExpiry plans the first looks. After a commit between two steps, the last one is repeated.
func (t *Task) resumeExpiry() {
	for _, x := range t.agenda.of(Expiry) {
		if t.planExpiry(x); t.steps.isUnfinished && x.Time.Now() >= 0 {
			x.nextExpiry = x.Time.Now()
		}
	}
}

func (t *Task) planExpiry(x *Item) {
	x.nextExpiry = nextMultiple(x.Time.Now(), max(1, t.Sub.Stores[t.byName[x.store]].TTL/8))
}

// expire removes the expired entries of a store, until the step ends.
func (t *Task) expire(x *Item, slot int) {
	t.setTimerRec(x.Time.Now())
	before := t.context().SetWeight(0) // no operator does this work
	for !t.yield() {
		if !t.stores[slot].Expire(x.Time.Now(), 1) {
			t.planExpiry(x)
			break
		}
	}
	t.context().SetWeight(before)
}
