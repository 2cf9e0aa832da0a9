package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// addExpiry adds an item for each store with a TTL. It looks for expired entries eight times in a
// TTL, at the multiples of this interval since 1970.
func (t *Task) addExpiry() {
	for slot, d := range t.Sub.Stores {
		if d.TTL <= 0 {
			continue
		}
		c := t.storeClock(slot)
		x := t.agenda.add(Expiry, Item{Node: t.writerOf(d.Name), Time: &c.OperatorTime, store: d.Name,
			Due: func() int64 { return c.due }})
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

// endEmptyHolds asks for a commit if a store has turned out to be empty since the last one. Its
// number of entries can fall at a checkpoint, without a record. Nothing would then be due, and
// other tasks would go by the committed hold for ever.
func (t *Task) endEmptyHolds() {
	for _, x := range t.agenda.of(Expiry) {
		t.hasUncommitted = t.hasUncommitted || x.hadEntries && t.pendingAt(x) == Never
	}
}

// noteEntries notes which stores have a hold. The task's own clocks go on if one has ended.
func (t *Task) noteEntries() {
	for _, x := range t.agenda.of(Expiry) {
		has := x.Hold != nil && t.pendingAt(x) != Never
		if x.hadEntries && !has { // the commit may be that of another task, and Needs may not have looked
			t.hasUncommitted, t.limits.isStale = true, t.limits.isStale || len(t.limits.active) > 0
		}
		x.hadEntries = has
	}
}

// resumeExpiry plans the first looks after a commit.
func (t *Task) resumeExpiry() {
	for _, x := range t.agenda.of(Expiry) {
		slot := t.stores.Slot(x.store)
		t.planExpiry(slot, t.storeClocks[slot].lastDone())
	}
}

// planExpiry sets the first look after a time.
func (t *Task) planExpiry(slot int, after int64) {
	t.storeClocks[slot].due = nextMultiple(after, expiryEvery(t.Sub.Stores[slot]))
}

func expiryEvery(d *state.Decl) int64 { return max(1, d.TTL/8) }

// expire removes the expired entries of a store, until the step ends.
func (t *Task) expire(x *Item, slot int) {
	now := t.storeClocks[slot].Now()
	t.current.BeginTimer(now)
	before := t.current.SetWeight(0) // no operator does this work
	for !t.yield() {
		if !t.stores.All()[slot].Expire(now, 1) {
			t.planExpiry(slot, now)
			x.runs++
			break
		}
	}
	t.current.SetWeight(before)
}
