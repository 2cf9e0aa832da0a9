package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// addExpiry adds an item for each store with a TTL. It looks for expired entries eight times in a
// TTL, at the multiples of this interval since 1970.
func (ag *agenda) addExpiry() {
	for slot, d := range ag.sub.Stores {
		if d.TTL <= 0 {
			continue
		}
		c := ag.storeClocks[slot]
		x := ag.add(Expiry, Item{Node: ag.writerOf(d.Name), Time: &c.Clock, store: d.Name,
			Due: func() int64 { return c.due }})
		x.Run = func(*current.Rec) { ag.expire(x, slot) }
	}
	ag.resumeExpiry()
}

// writerOf returns the operator that writes a store, or nil.
func (ag *agenda) writerOf(store string) *graph.Node {
	for _, writes := range []func(n *graph.Node) bool{
		func(n *graph.Node) bool { return n.WrittenStore == store },
		func(n *graph.Node) bool {
			return slices.Contains(n.Stores, store) || slices.Contains(n.Together, store)
		},
	} {
		if i := slices.IndexFunc(ag.sub.Nodes, writes); i >= 0 {
			return ag.sub.Nodes[i]
		}
	}
	return nil
}

// holdDeletes gives the stores whose expiry sends deletes a hold: their next look.
func (ag *agenda) holdDeletes() {
	for _, x := range ag.of(Expiry) {
		if !ag.isSilent(x) {
			x.Hold = func() int64 { return ag.pendingAt(x) }
			ag.addHold(x, x.Node)
		}
	}
}

// endEmptyHolds asks for a commit if a store has turned out to be empty since the last one. Its
// number of entries can fall at a checkpoint, without a record. Nothing would then be due, and
// other tasks would go by the committed hold for ever
// (TestStoreThatACheckpointFindsEmptyHoldsNothing).
func (ag *agenda) endEmptyHolds() {
	for _, x := range ag.of(Expiry) {
		ag.noteChangeIf(x.hadEntries && ag.pendingAt(x) == Never)
	}
}

// noteEntries notes which stores have a hold, and reports whether one has ended. The commit may be
// that of another task, so endEmptyHolds may not have looked.
func (ag *agenda) noteEntries() (hasEnded bool) {
	for _, x := range ag.of(Expiry) {
		has := x.Hold != nil && ag.pendingAt(x) != Never
		isEmptied := x.hadEntries && !has
		hasEnded = hasEnded || isEmptied
		x.hadEntries = has
	}
	ag.noteChangeIf(hasEnded)
	return hasEnded
}

// resumeExpiry plans the first looks after a commit.
func (ag *agenda) resumeExpiry() {
	for _, x := range ag.of(Expiry) {
		slot := ag.stores.Slot(x.store)
		ag.planExpiry(slot, ag.storeClocks[slot].lastDone())
	}
}

// planExpiry sets the first look after a time.
func (ag *agenda) planExpiry(slot int, after int64) {
	ag.storeClocks[slot].due = nextMultiple(after, expiryEvery(ag.sub.Stores[slot]))
}

func expiryEvery(d *state.Decl) int64 { return max(1, d.TTL/8) }

// expire removes the expired entries of a store, until the step ends.
func (ag *agenda) expire(x *Item, slot int) {
	now := ag.storeClocks[slot].Now()
	ag.current.BeginTimer(now)
	before := ag.current.SetWeight(0) // no operator does this work
	for !ag.yield() {
		if !ag.stores.All()[slot].Expire(now, 1) {
			ag.planExpiry(slot, now)
			x.runs++
			break
		}
	}
	ag.current.SetWeight(before)
}
