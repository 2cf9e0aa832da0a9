package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Only its own records move the clock of an operator. One that gets none would keep its results for
// ever, and its hold would stop the clocks downstream. So a clock that is stalled is nudged: it
// goes to its next due time, if its watermark is there. A source at its end then also takes the
// time of the sources that reach the clocks downstream.
//
// An operator with no topic upstream is nudged only while its hold keeps another clock back. Until
// then it waits for its own next record, as in Kafka Streams. In one log, all clocks are nudged.
// So is a clock whose next records wait in an InOrder.
//
// Config.CloseIdle is the same nudge for all clocks. Once all those sources have been at their ends
// that long, the time that they have been idle is added to their time.
//
// Example: the last record had the time 12:03, and a window ends at 12:05. Two minutes after the
// sources became idle, their watermark is 12:05, and the window closes.

// leastStallTimeout is how long no record must have moved a clock before it is nudged, in ms.
const leastStallTimeout = 10_000

// stallTimeout returns after how many ms a clock is stalled.
func (gl *goals) stallTimeout() int64 {
	after := max(leastStallTimeout, gl.env.MaxIdle)
	if gl.env.CloseIdle > 0 {
		return min(after, gl.env.CloseIdle)
	}
	return after
}

// nudgeableAt returns when an item is due if a nudge may move its clock, and Never otherwise.
func (gl *goals) nudgeableAt(x *Item) int64 {
	if x.Time == nil {
		return Never
	}
	g := gl.limits.gateOf(x.Time)
	isAwaited := g.isAlwaysNudged || g.followsSorter || x.hasClockDownstream
	if gl.env.CloseIdle <= 0 { // CloseIdle nudges all clocks
		if gl.agenda.isSilent(x) || !isAwaited {
			return Never
		}
	}
	return max(gl.agenda.pendingAt(x), x.Time.Now()+1)
}

// nudgeLimit returns how far a nudge may move a clock.
func (gl *goals) nudgeLimit(g *gate) int64 {
	return g.least(func(i int) int64 {
		if gl.limits.isInOrder(i) {
			// The time of the partition could be that of a record of the future, which a filter has
			// kept from this clock. See TestFilteredRecordOfTheFutureCausesNoNudge.
			return max(g.watermarks[i].limit, g.watermarks[i].nudge, gl.limits.presentTime(g, i))
		}
		return max(g.watermarks[i].limit, g.watermarks[i].nudge)
	}).At
}

// nextNudge returns the item that a nudge reaches first, and the time to which its clock goes; nil
// if there is none.
func (gl *goals) nextNudge() (next *Item, at int64) {
	at = Never
	gl.calls.Turns().SetClockWaiting(false)
	for _, x := range gl.agenda.items {
		if x.Time == nil || x.Time.nudged > x.Time.Now() { // the last nudge has yet to move it
			continue
		}
		to := gl.nudgeTarget(x, at)
		switch {
		case to >= at:
		case gl.passesCalls(x, to):
			// The calls must drain now. If they overlap, they would keep the nudge back for ever.
			// See TestNudgeOfTwoTimersIsNotKeptBackByCallsThatOverlap.
			gl.calls.Turns().SetClockWaiting(true)
		default:
			next, at = x, to
		}
	}
	if next == nil {
		return gl.nextRelease()
	}
	return next, at
}

// nudgeTarget returns the time to which a nudge would take the clock of an item, or Never. A
// stalled clock counts only if its item is due before the time before.
func (gl *goals) nudgeTarget(x *Item, before int64) int64 {
	g := gl.limits.gateOf(x.Time)
	if g.goal > x.Time.Now() { // a goal does not wait for the clock to stall
		to := min(g.goal, gl.nudgeLimit(g))
		if to <= x.Time.Now() {
			return Never
		}
		return to
	}
	// A record since the survey has ended the stall, and a nudge could make the next ones late.
	isStalled := g.isStalled && g.movedTo() <= g.seen
	if !isStalled || gl.halt.rests {
		return Never
	}
	due, limit := gl.nudgeableAt(x), gl.nudgeLimit(g)
	if limit != Never {
		// Without g.atMost, a replay that waits for a long pause would pass the application's
		// clock.
		limit = min(limit, g.ceiling, g.atMost)
	}
	// An open session is not due, but its hold would delay windows downstream that the log has
	// closed. See TestOpenSessionDelaysNoWindowThatTheLogHasClosed.
	if due > limit && gl.holdsBehindLog(x, limit) {
		due = limit
	}
	isReached := due <= limit && limit != Never // Never means that no watermark is known
	if !isReached || due >= before || !gl.mayNudge(x, limit) {
		return Never
	}
	if x.kind >= Expiry {
		return limit // one call makes up for all missed times
	}
	return due
}

// passesCalls reports whether the nudge of an item would take another clock past calls under way.
// Their results may set earlier timers, or look for entries that would have expired.
func (gl *goals) passesCalls(x *Item, to int64) bool {
	isPassed := func(y *Item) bool { return y.Time.nudgeStop() < to }
	return slices.ContainsFunc(gl.inOrderWith(x), func(y *Item) bool {
		mayPassResults := y != x && !gl.agenda.isSilent(y) && isPassed(y)
		// A call may still look into a store that the nudge would let expire. See
		// TestNudgedTimerLeavesItsStoreToACallUnderWay.
		return mayPassResults || slices.ContainsFunc(gl.agenda.of(Expiry), func(z *Item) bool {
			return z != x && y.usesStoreOf(z) && isPassed(z)
		})
	})
}

// usesStoreOf reports whether another item is the expiry of one of the item's stores.
func (x *Item) usesStoreOf(other *Item) bool {
	return other.kind == Expiry && x.Node != nil && slices.Contains(x.Node.Stores, other.store)
}

// mayNudge reports whether anybody waits for an item whose watermark is at a time.
func (gl *goals) mayNudge(x *Item, limit int64) bool {
	g := gl.limits.gateOf(x.Time)
	if gl.env.CloseIdle > 0 || g.isAlwaysNudged {
		return true
	}
	// Without this nudge, a time-out downstream of an InOrder would wait until that releases a
	// later record. See TestTimeOutBehindInOrderNeedsOnlyOneLaterRecord. Only the clock's own
	// limit counts here. The time of other partitions could make records late.
	if g.followsSorter && gl.nudgeableAt(x) <= min(g.limit, g.taken()) {
		return true
	}
	// Upstream of a Regroup, the time that another branch lends from other partitions must close no
	// window. See TestRegroupWaitsForAQuietPartitionBesideAnotherBranch.
	isDue := gl.nudgeableAt(x) <= gl.limits.newestKnown(g, g.Lenders(false))
	return x.Hold != nil && gl.env.Plan.Keeps(x.holder, x.Hold(), max(limit, g.newest), isDue, gl.mayHaveTimers)
}

// mayHaveTimers reports whether a processor of any task has timers of stream time, as far as known.
func (gl *goals) mayHaveTimers(n *graph.Node) bool {
	if gl.agenda.processors[n] == nil {
		return gl.limits.surveys.last != nil && gl.limits.surveys.last.HasTimers(n)
	}
	return gl.agenda.hasTimers(n)
}

// nudge lets the next clock go on, and reports whether there was one. The next step moves it.
func (gl *goals) nudge() bool {
	if !gl.mayHaveNudge {
		return false
	}
	x, at := gl.nextNudge()
	gl.lookForNudge(x != nil)
	if x == nil {
		return false
	}
	if gl.limits.gateOf(x.Time).goal < at { // a goal only repeats what another run has done
		gl.agenda.noteNudge(at)
	}
	gl.calls.Turns().NoteAdvance(gl.current.Processed())
	for _, y := range gl.movedWith(x, at) {
		gl.nudgeItem(y, at)
	}
	return true
}

// movedWith returns the items that the nudge of an item to a time moves: those of inOrderWith that
// are due by then. The stores of processors downstream go along, so that their records find nothing
// that has expired. So do all timers upstream of those stores: they must fire first. See
// TestRecordOfANudgedTimerFindsNoEntryThatHasExpired and TestNudgeOfATableFiresTheTimersThatReadIt.
func (gl *goals) movedWith(x *Item, at int64) []*Item {
	along := gl.inOrderWith(x)
	moved := slices.DeleteFunc(slices.Clone(along), func(y *Item) bool { return y != x && gl.nudgeableAt(y) >= at })
	return graph.Walk(func(y *Item) (next []*Item) {
		for _, store := range gl.agenda.of(Expiry) {
			upstream := gl.usersAndUpstreamOf(store.store)
			isDownstream := gl.agenda.isSilent(store) && store.usesStoreOf(store) && slices.Contains(upstream, y.Node)
			if y != store && !y.usesStoreOf(store) && !isDownstream {
				continue
			}
			for _, z := range along {
				// Keyed timers count even if none is due, since the nudge may set one. See
				// TestNudgeFiresATimerThatItSetsBeforeTheStoreForgets.
				isKeyed := z.kind == KeyedTimers
				isDue := !isKeyed && !gl.agenda.isSilent(z) && gl.agenda.pendingAt(z) < at
				mayFire := isKeyed || isDue
				firesFirst := z != store && mayFire && slices.Contains(upstream, z.Node)
				if z == store || firesFirst {
					next = append(next, z)
				}
			}
		}
		return next
	}, moved...)
}

// usersAndUpstreamOf returns the nodes that use a store, and all upstream of them.
func (gl *goals) usersAndUpstreamOf(store string) []*graph.Node {
	users := slices.DeleteFunc(slices.Clone(gl.sub.Nodes), func(n *graph.Node) bool {
		return n.WrittenStore != store && !slices.Contains(slices.Concat(n.Stores, n.Lookups), store)
	})
	return graph.Walk(func(n *graph.Node) []*graph.Node { return n.Parents }, users...)
}

func (gl *goals) nudgeItem(x *Item, at int64) {
	gl.nudgeClock(x.Time, at)
	for _, other := range gl.agenda.items {
		if x.usesStoreOf(other) {
			// A timer must not find entries that have expired by its time. See
			// TestNudgedTimerFindsNoEntryThatHasExpired.
			gl.nudgeClock(other.Time, min(at, gl.heldBeside(x, gl.limits.gateOf(other.Time))))
		} else if x.ClosesWindows && slices.Contains(x.upstream, other) {
			gl.nudgeClock(other.Time, at) // a window that a suppression has sent must take no more records
		}
	}
}

// heldBeside returns the oldest hold upstream of a store's clock, or Never if the clock has no
// limit. It ignores the holds of x and of the items that are nudged with x. The store must keep
// its entries of that time, because the held records may look them up.
func (gl *goals) heldBeside(x *Item, g *gate) int64 {
	// Holding the store back for one timer would let another find expired entries. So such timers
	// are nudged together: see meetInOrder and Clock.nudgeStop.
	if g.KeepsOrder {
		return Never
	}
	along := gl.inOrderWith(x)
	return gl.limits.oldestHold(g, func(n *graph.Node) bool {
		return slices.ContainsFunc(along, func(y *Item) bool { return y.Node == n })
	})
}

// inOrderWith returns an item, and then those that a nudge must move along, as a record would.
func (gl *goals) inOrderWith(x *Item) []*Item {
	return graph.Walk(func(y *Item) []*Item {
		return slices.DeleteFunc(slices.Clone(gl.agenda.onStream()), func(z *Item) bool { return !gl.meetInOrder(y, z) })
	}, x)
}

// meetInOrder reports whether the results of two items meet in a node or in a store with a TTL, and
// both go by the task's records. No limit then keeps those of one from overtaking earlier ones of
// the other.
func (gl *goals) meetInOrder(x, y *Item) bool {
	if x.Node == y.Node || !x.Time.link.plan.KeepsOrder || !y.Time.link.plan.KeepsOrder {
		return false
	}
	hasBoth := func(nodes []*graph.Node) bool {
		return slices.Contains(nodes, x.Node) && slices.Contains(nodes, y.Node)
	}
	return slices.ContainsFunc(gl.sub.Nodes, func(n *graph.Node) bool { return hasBoth(append(n.Upstream(), n)) }) ||
		slices.ContainsFunc(gl.sub.Stores, func(d *state.Decl) bool {
			return d.TTL > 0 && hasBoth(gl.usersAndUpstreamOf(d.Name))
		})
}

// nudgeClock lets a clock go to a time without a record.
func (gl *goals) nudgeClock(o *Clock, at int64) {
	o.allow(at)
	if !o.ofTask {
		gl.limits.gateOf(o).noteNudge(at)
	}
}

// firstNudgeable returns the earliest nudgeableAt of the items that use a gate's clock.
func (gl *goals) firstNudgeable(g *gate) int64 {
	due := int64(Never)
	for _, x := range gl.agenda.items {
		if x.Time == g.time {
			due = min(due, gl.nudgeableAt(x))
		}
	}
	return due
}
