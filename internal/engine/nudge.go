package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// Only its own records move the clock of an operator. One that gets none would keep its results for
// ever, and its hold would stop the clocks behind it. So a clock that stands still is nudged: it
// goes to its next due time, if its watermark is there. A source at its end then also takes the
// time of the sources that reach the clocks behind.
//
// An operator with no topic before it is nudged only while its hold keeps another clock back. Until
// then it waits for its own next record, as in Kafka Streams. In one log, all clocks are nudged.
// So is a clock whose next records wait in an InOrder.
//
// Env.CloseIdle is the same nudge for all clocks. Once all those sources have been at their ends
// that long, the time that they have been idle is added to their time.
//
// Example: the last record had the time 12:03, and a window ends at 12:05. Two minutes after the
// sources became idle, their watermark is 12:05, and the window closes.

// standsAfter is how long no record must have moved a clock before it is nudged, in ms.
const standsAfter = 10_000

// standsFor returns after how many ms a clock stands still.
func (t *Task) standsFor() int64 {
	after := max(standsAfter, t.env.MaxIdle)
	if t.env.CloseIdle > 0 {
		return min(after, t.env.CloseIdle)
	}
	return after
}

// movedTo returns how far records have moved the clock. Those past its limit, such as the rows of a
// table, have not: it stands still, however many come.
func (g *gate) movedTo() int64 { return min(g.time.Received(), g.limit) }

// noteMoves notes which clocks records have moved since the last call.
func (t *Task) noteMoves(now int64) {
	for _, g := range t.limits.gates {
		if g.time == nil {
			continue
		}
		hasMoved := g.noteMove(g.movedTo(), now)
		if !hasMoved {
			continue
		}
		for i := range g.lent {
			g.lent[i].nudge = -1
		}
	}
}

// nudgeableAt returns when an item is due if a nudge may move its clock, and Never otherwise.
func (t *Task) nudgeableAt(x *Item) int64 {
	if x.Time == nil {
		return Never
	}
	g := x.Time.gate
	isAwaited := g.follows || g.followsSorter || x.hasClockBehind
	if t.env.CloseIdle <= 0 && (t.isSilent(x) || !isAwaited) {
		return Never
	}
	return max(t.pendingAt(x), x.Time.Now()+1)
}

// nudgeLimit returns how far a nudge may move a clock.
func (t *Task) nudgeLimit(g *gate) int64 {
	return g.least(func(i int) int64 {
		if t.isInOrder(i) {
			return max(g.lent[i].limit, g.lent[i].nudge, t.presentTime(g, i))
		}
		return max(g.lent[i].limit, g.lent[i].nudge)
	}).At
}

// nextNudge returns the item that a nudge reaches first, and the time to which its clock goes; nil
// if there is none.
func (t *Task) nextNudge() (next *Item, at int64) {
	at = Never
	t.calls.Turns().SetClockWaiting(false)
	for _, x := range t.agenda.items {
		if x.Time == nil || x.Time.nudged > x.Time.Now() {
			continue
		}
		g, to := x.Time.gate, int64(Never)
		switch {
		case g.goal > x.Time.Now():
			if to = min(g.goal, t.nudgeLimit(g)); to <= x.Time.Now() {
				continue
			}
		case g.isStanding && !t.halt.Rests && g.movedTo() <= g.seen:
			due, limit := t.nudgeableAt(x), t.nudgeLimit(g)
			if limit != Never {
				// Without g.most, a replay that waits for a long pause would pass the application's clock.
				limit = min(limit, g.ceiling, g.most)
			}
			if due > limit && t.holdsBehindLog(x, limit) {
				due = limit
			}
			if due > limit || due >= at || limit == Never || !t.mayNudge(x, limit) {
				continue
			}
			if to = due; x.kind >= Expiry {
				to = limit // one call makes up for all missed times
			}
		}
		if to < at && t.passesCalls(x, to) {
			t.calls.Turns().SetClockWaiting(true)
		} else if to < at {
			next, at = x, to
		}
	}
	return next, at
}

// passesCalls reports whether the nudge of an item would take another clock past calls under way.
// Their results may set earlier timers, or look for entries that would have expired.
func (t *Task) passesCalls(x *Item, to int64) bool {
	isPassed := func(y *Item) bool { return y.Time.gate.nudgeStop() < to }
	return slices.ContainsFunc(t.inOrderWith(x), func(y *Item) bool {
		return y != x && !t.isSilent(y) && isPassed(y) ||
			slices.ContainsFunc(t.agenda.of(Expiry), func(z *Item) bool { return z != x && y.usesStoreOf(z) && isPassed(z) })
	})
}

// usesStoreOf reports whether another item is the expiry of one of the item's stores.
func (x *Item) usesStoreOf(other *Item) bool {
	return other.kind == Expiry && x.Node != nil && slices.Contains(x.Node.Stores, other.store)
}

// mayNudge reports whether anybody waits for an item whose watermark is at a time.
func (t *Task) mayNudge(x *Item, limit int64) bool {
	g := x.Time.gate
	if t.env.CloseIdle > 0 || g.follows {
		return true
	}
	// Only the clock's own limit counts here. The time of other partitions could make records late.
	if g.followsSorter && t.nudgeableAt(x) <= min(g.limit, g.taken()) {
		return true
	}
	isDue := t.nudgeableAt(x) <= t.newestKnown(g, g.Lenders(false))
	return x.Hold != nil && t.env.Plan.Keeps(x.holder, x.Hold(), max(limit, g.newest), isDue, t.mayHaveTimers)
}

// mayHaveTimers reports whether a processor of any task has timers of stream time, as far as known.
func (t *Task) mayHaveTimers(n *graph.Node) bool {
	if t.processors[n] == nil {
		return t.surveys.last != nil && t.surveys.last.HasTimers(n)
	}
	return t.hasTimers(n)
}

// nudge lets the next clock go on, and reports whether there was one. The next step moves it.
func (t *Task) nudge() bool {
	if !t.surveys.mayNudge {
		return false
	}
	x, at := t.nextNudge()
	if t.surveys.mayNudge = x != nil; x == nil {
		return false
	}
	if x.Time.gate.goal < at {
		*t.nudged = max(*t.nudged, at)
	}
	t.calls.Turns().NoteAdvance(t.processed)
	for _, y := range t.movedWith(x, at) {
		t.nudgeItem(y, at)
	}
	return true
}

// movedWith returns the items that the nudge of an item to a time moves: those of inOrderWith that
// are due by then. The stores of processors behind them go along, so that their records find
// nothing that has expired. So do all timers before those stores: they must fire first.
func (t *Task) movedWith(x *Item, at int64) []*Item {
	along := t.inOrderWith(x)
	moved := slices.DeleteFunc(slices.Clone(along), func(y *Item) bool { return y != x && t.nudgeableAt(y) >= at })
	return graph.Walk(func(y *Item) (next []*Item) {
		for _, store := range t.agenda.of(Expiry) {
			before := t.nodesBefore(store.store)
			isBehind := t.isSilent(store) && store.usesStoreOf(store) && slices.Contains(before, y.Node)
			if y != store && !y.usesStoreOf(store) && !isBehind {
				continue
			}
			for _, z := range along {
				mayFire := z.kind == KeyedTimers || !t.isSilent(z) && t.pendingAt(z) < at
				if z == store || mayFire && slices.Contains(before, z.Node) {
					next = append(next, z)
				}
			}
		}
		return next
	}, moved...)
}

// nodesBefore returns the nodes that use a store, and all upstream of them.
func (t *Task) nodesBefore(store string) []*graph.Node {
	users := slices.DeleteFunc(slices.Clone(t.Sub.Nodes), func(n *graph.Node) bool {
		return n.WrittenStore != store && !slices.Contains(slices.Concat(n.Stores, n.Lookups), store)
	})
	return graph.Walk(func(n *graph.Node) []*graph.Node { return n.Parents }, users...)
}

func (t *Task) nudgeItem(x *Item, at int64) {
	x.Time.nudge(at)
	for _, other := range t.agenda.items {
		if x.usesStoreOf(other) {
			// A timer must not find entries that have expired by its time.
			other.Time.nudge(min(at, t.heldBeside(x, other.Time.gate)))
		} else if x.ClosesWindows && slices.Contains(x.upstream, other) {
			other.Time.nudge(at) // a window that a suppression has sent must take no more records
		}
	}
}

// heldBeside returns the oldest hold upstream of a store's clock, or Never if the clock has no
// limit. It ignores the holds of x and of the items that are nudged with x. The store must keep
// its entries of that time, because the held records may look them up.
func (t *Task) heldBeside(x *Item, g *gate) int64 {
	if g.KeepsOrder { // see meetInOrder and gate.nudgeStop
		return Never
	}
	b, along := t.bind(g.Inputs...), t.inOrderWith(x)
	for k, term := range b.formula.Terms {
		if slices.ContainsFunc(along, func(y *Item) bool { return y.Node == term.Node }) {
			b.origins[k].holds = nil
		}
	}
	return b.least(func(int) int64 { return Never }).At
}

// nudgeStop returns how far a nudged clock may go for now. The nudge itself may have begun calls.
func (g *gate) nudgeStop() int64 { return inflight.LeastSince(g.awaited) }

// inOrderWith returns an item, and then those that a nudge must move along, as a record would.
func (t *Task) inOrderWith(x *Item) []*Item {
	return graph.Walk(func(y *Item) []*Item {
		return slices.DeleteFunc(slices.Clone(t.agenda.onStream()), func(z *Item) bool { return !t.meetInOrder(y, z) })
	}, x)
}

// meetInOrder reports whether the results of two items meet in a node or in a store with a TTL, and
// both go by the task's records. No limit then keeps those of one from overtaking earlier ones of
// the other.
func (t *Task) meetInOrder(x, y *Item) bool {
	if x.Node == y.Node || !x.Time.gate.KeepsOrder || !y.Time.gate.KeepsOrder {
		return false
	}
	hasBoth := func(nodes []*graph.Node) bool {
		return slices.Contains(nodes, x.Node) && slices.Contains(nodes, y.Node)
	}
	return slices.ContainsFunc(t.Sub.Nodes, func(n *graph.Node) bool { return hasBoth(append(n.Upstream(), n)) }) ||
		slices.ContainsFunc(t.Sub.Stores, func(d *state.Decl) bool { return d.TTL > 0 && hasBoth(t.nodesBefore(d.Name)) })
}

func (o *OperatorTime) nudge(at int64) {
	if o.nudged = max(o.nudged, at); !o.ofTask {
		o.gate.seen = max(o.gate.seen, at) // this is no record
	}
}

// firstNudgeable returns the earliest nudgeableAt of the items that use a gate's clock.
func (t *Task) firstNudgeable(g *gate) int64 {
	due := int64(Never)
	for _, x := range t.agenda.items {
		if x.Time == g.time {
			due = min(due, t.nudgeableAt(x))
		}
	}
	return due
}

// NudgedTo returns the latest time to which a nudge has moved a clock, in ms; -1 if none has.
func (t *Task) NudgedTo() int64 { return *t.nudged }

func (t *Task) isPursuing() bool {
	return slices.ContainsFunc(t.limits.gates, func(g *gate) bool { return g.goal >= 0 })
}

// find returns the time for the gate's clock, or none.
func (g *gate) find(times map[string]int64, none int64) int64 {
	for _, name := range append([]string{g.name}, g.stores...) {
		if at, ok := times[name]; ok {
			return at
		}
	}
	return none
}

// ClocksIn returns the times that committed offsets of the task's inputs have for its clocks.
func (t *Task) ClocksIn(committed []meta.Meta) map[string]int64 {
	all := make(map[string]int64)
	for _, g := range t.limits.gates {
		if g.time == nil {
			continue
		}
		at := int64(-1)
		for i := range committed {
			m := &committed[i]
			if g.time.ofTask {
				at = max(at, m.TimeOf(g.name))
			} else {
				ofOperator, _ := carried.ClockIn(t.Sub, g.time.name, m)
				at = max(at, ofOperator)
			}
		}
		all[g.name] = at
	}
	return all
}
