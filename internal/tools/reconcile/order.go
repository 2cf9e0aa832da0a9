package reconcile

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/local"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// A recomputation has one order. So where a node depends on an order that is not promised, no
// difference downstream counts. The order of one partition is always promised. That of several is
// promised by event-time order, up to its exceptions, and unless a task has committed that it has
// deviated from it.

// orderEnd says why event-time order ends at a node.
type orderEnd struct {
	next        string // the step for the user
	isDelay     bool   // records only come later than their places
	isDeviation bool
}

// findOrdered sets view.ends. covered has the joins that a delay has not harmed: see asof.go.
func (v *view) findOrdered(covered nodes) {
	if !v.graph.IsOrdered || v.Env.KeepsAborted {
		return
	}
	v.ends = make(map[*graph.Node]orderEnd)
	endAt := func(cause *graph.Node, isDelay bool, all ...*graph.Node) {
		next := fmt.Sprintf("event-time order ends at %q, so compare what comes before, or use --file", cause.Label())
		for _, n := range all {
			if old, isEnd := v.ends[n]; !isEnd || old.isDelay {
				v.ends[n] = orderEnd{next: next, isDelay: isDelay}
			}
		}
	}
	for p, c := range v.after {
		in := v.inputs[p.Topic]
		if in.Pattern != nil || in.TakesAnyOrder { // Build has found that no last value depends on the latter
			continue
		}
		endAt(in.Node, in.IsSorted, v.mindDelay(in, covered)...)
		hasSetBack := c.Meta.Marked().Order.SetsBack.Or(0) > 0
		for _, n := range v.Sub[in.Node].Nodes {
			if hasSetBack && (n.SetsTime || n.IsProcessor) {
				endAt(n, false, filter(v.Downstream(nil, v.After[n]...), v.hasClock)...)
			}
		}
	}
	exceptions := v.graph.HarmfulExceptions(func(join *graph.Node) bool { return covered[join] })
	if v.is(withVersion) { // each version has released held records up to a time of its own
		exceptions = v.graph.OrderExceptions()
	}
	for _, x := range exceptions {
		if x.Why != graph.PeriodicTimers || v.upstream(x.Node).has(v.hasPeriodicTimers) {
			endAt(x.Cause, x.IsDelay(), x.Node)
		}
	}
	for p := range v.after {
		if !v.hasDeviated(p) {
			continue
		}
		for _, in := range v.Sub[v.inputs[p.Topic].Node].Inputs { // only one offset of a task has the mark
			v.ends[in.Node] = orderEnd{next: v.afterDeviation(), isDeviation: true}
		}
	}
}

// afterDeviation returns the next step for a task that has deviated from event-time order.
func (f *facts) afterDeviation() string {
	const cause = "records came later than the declared delay, or before the switch to event-time order, so "
	if f.is(withVersion) {
		return cause + "start a dual run from a later savepoint"
	}
	return cause + "give --start a savepoint from at least a minute after that"
}

// hasDeviated reports whether the task of a partition has not kept to event-time order.
func (v *view) hasDeviated(p local.Partition) bool {
	if in := v.inputs[p.Topic]; in.IsInternal() && !in.IsSorted { // it has no places
		return false
	}
	own, theirs := v.after[p].Meta, v.rival[p].Meta
	if v.is(withVersion) && (!v.hasKeptOrder(theirs) || recompute.LoadOf(theirs) != recompute.LoadOf(own)) {
		return true
	}
	return !v.hasKeptOrder(own)
}

// mindDelay returns the nodes at which order ends because the records of an input may come after
// their places. No task notes that as a deviation.
func (v *view) mindDelay(in *graph.Input, covered nodes) []*graph.Node {
	hasNoTimers := in.Delay == graph.MaybeTimers && !v.upstream(in.Node).has(v.hasPeriodicTimers)
	if in.Delay == graph.NoDelay || hasNoTimers {
		return nil
	}
	behind := v.Downstream(nil, in.Node)
	if !in.IsSorted || !slices.ContainsFunc(behind, func(n *graph.Node) bool { return covered[n] }) {
		return []*graph.Node{in.Node}
	}
	return slices.DeleteFunc(behind, func(n *graph.Node) bool {
		isStateless := !keepsState(n) && n.Order == graph.AnyOrder && n.Holds == graph.HoldsNothing
		return isStateless || covered[n]
	})
}

// whyOpen returns the next step if event time does not decide the order on the way to some nodes.
// Else it returns "".
func (v *view) whyOpen(up nodes) string {
	switch {
	case !v.graph.IsOrdered:
		return "build the topology with New in place of NewUnordered"
	case v.ends == nil:
		return "that needs exactly-once"
	}
	for _, n := range slices.Backward(v.Nodes) { // an operator names its cause better than a topic does
		if end, isEnd := v.ends[n]; isEnd && up[n] {
			return end.next
		}
	}
	return ""
}

// isInOrder reports whether event time decides the order on the way to some nodes.
func (v *view) isInOrder(up nodes) bool { return v.whyOpen(up) == "" }

// doubtOrder doubts the results of a node, unless its records are in order. Of several such nodes
// on a path, the user is told of one.
func (v *view) doubtOrder(n *graph.Node) {
	up := v.upstream(n)
	isTold := slices.ContainsFunc(v.doubts, func(d *doubt) bool { return d.kind == openOrder && up[d.node] })
	if why := v.whyOpen(up); why != "" && !isTold {
		v.raise(openOrder, n, n.Label(), why)
	}
}

// doubtUpdates is for a table that several partitions feed. Its last rows may be the same in any
// order, and the updates on the way to them not.
func (v *view) doubtUpdates(table *graph.Node) {
	for _, n := range v.needingEarlier(table) {
		if v.upstream(n).has(v.takesAnyOrder) {
			v.raise(openOrder, n, n.Label(), "only the last values of the aggregate before it are, so compare its store")
		}
		v.doubtOrder(n)
	}
}

func (f *flow) takesAnyOrder(n *graph.Node) bool {
	return f.Input[n] != nil && f.Input[n].TakesAnyOrder
}

// dependsOnOrder reports whether several partitions, or the clocks that they move, may change the
// results of a node. For late records and expired rows, see doubtLate and doubtTasks.
func (v *view) dependsOnOrder(n *graph.Node) bool {
	up := v.upstream(n)
	_, isTimed := recompute.GraceOf(v.Flow, n)
	isTimed = isTimed || v.hasTimers[n]
	// The recomputation reads such a topic from the log, so it does not see the lag of its records.
	followsReread := up.has(func(m *graph.Node) bool { return v.Input[m] != nil && v.Input[m].Linked })
	if isTimed && followsReread || v.followsOthers(n) {
		return true
	}
	if !v.isRacy(up) { // other partitions still nudge its clock, and no recomputation shows when
		return v.hasClock(n) && v.followsDeviation(up)
	}
	return v.mindsOrder(n) && v.hasRacyUpdates(up) && !v.awaitsDelayed(n)
}

// awaitsDelayed reports whether a node has windows, and its records are at worst delayed. Windows
// wait for those, so plan promises the same last rows.
func (v *view) awaitsDelayed(n *graph.Node) bool {
	hasWindows := n.Windows != nil && n.SendsUpdates() && v.StoreOf(n).SplitGap == 0
	return hasWindows && v.ends != nil && !v.upstream(n).has(func(m *graph.Node) bool {
		end, isEnd := v.ends[m]
		return isEnd && !end.isDelay
	})
}

// mindsOrder reports whether the events or last values of a node may depend on the order of its
// records, also if none is late.
func (f *flow) mindsOrder(n *graph.Node) bool {
	if n.Order != graph.RecordOrder {
		return n.Order == graph.ClockOrder
	}
	hasCommutingWriter := func(store string) bool {
		return slices.ContainsFunc(f.Writers[store], func(m *graph.Node) bool { return m.Commutes })
	}
	isOfCommuting := n.Commutes || slices.ContainsFunc(n.Together, hasCommutingWriter)
	commutes := isOfCommuting && f.StoreOf(n).SplitGap == 0
	getsEvents := slices.ContainsFunc(n.Parents, func(p *graph.Node) bool { return p.Sends != graph.Updates })
	onlyCombinesRows := n.Sends == graph.Updates && !getsEvents && !n.KeepsEmptyGroups
	joinsGlobal := len(n.Globals) > 0
	return !commutes && !onlyCombinesRows && !joinsGlobal
}

// doubtLastEvents is for a topic of which only the last event of each key counts. Nothing sorts a
// user's topic, so that may come from any task that sends the key.
func (v *view) doubtLastEvents(t *target) []doubt {
	if !t.isAsked || len(t.ends) == 0 {
		return nil
	}
	sink, why := t.ends[0], ""
	hasSeveralTasks := slices.ContainsFunc(v.Sub[sink].Inputs, func(in *graph.Input) bool {
		return v.counts[in.Full(v.Env.App)] > 1
	})
	hasOtherKeys := slices.ContainsFunc(sink.Upstream(), func(n *graph.Node) bool { return n.Keys == graph.OtherKeys })
	holds := func(n *graph.Node) bool { return n.Holds == graph.UntilEventTime || v.hasTimers[n] }
	merges := func(n *graph.Node) bool { return len(v.Before[n]) > 1 }
	switch {
	case len(t.ends) > 1, hasSeveralTasks && hasOtherKeys:
		why = "several tasks may send a key, so put one Repartition before the topic"
	case !v.isRacy(t.upstream):
	case !v.isInOrder(t.upstream):
		why = v.whyOpen(t.upstream)
	case t.upstream.has(holds) && t.upstream.has(merges):
		why = "held results meet other records, so compare with a batch job"
	}
	if why == "" {
		return nil
	}
	return []doubt{{kind: openOrder, why: openOrder.say(t.log, why), concerns: func(diff.Row) bool { return true }}}
}

// hasKeptOrder reports whether a task has gone by the log since the start of the comparison.
func (f *facts) hasKeptOrder(m meta.Meta) bool { return recompute.HasKeptOrder(m, f.comparedSince()) }

func (f *facts) comparedSince() time.Time {
	if f.Start != nil {
		return f.Start.Created
	}
	return f.Copied
}

// doubtSortedPast is for a build of NewUnordered. Even the order of one partition is open if an
// earlier build has sorted it.
func (v *view) doubtSortedPast() {
	if v.graph.IsOrdered || !v.is(withLog) {
		return
	}
	const next = "an earlier build went by event time, so give --start a savepoint from at least a minute after the switch"
	needsOrder := func(n *graph.Node) bool { return n.Order != graph.AnyOrder }
	for _, p := range slices.SortedFunc(maps.Keys(v.after), byName) {
		if !recompute.HasDeviated(v.after[p].Meta, v.comparedSince()) {
			continue
		}
		for _, in := range v.Sub[v.inputs[p.Topic].Node].Inputs { // only one offset of a task has the mark
			for _, n := range filter(v.Downstream(needsOrder, in.Node), needsOrder) {
				v.raise(openOrder, n, n.Label(), next)
			}
		}
	}
}

// followsDeviation reports whether a task on the way to some nodes has left event-time order.
func (v *view) followsDeviation(up nodes) bool {
	return up.has(func(n *graph.Node) bool { return v.ends[n].isDeviation })
}

// isDecided reports whether the log also decides which records are late on the way to some nodes,
// and which updates are sent.
func (v *view) isDecided(up nodes) bool { return v.isInOrder(up) && !v.leavesTimingOpen(up) }

// leavesTimingOpen reports whether timing has a say at nodes whose records are in order.
func (v *view) leavesTimingOpen(up nodes) bool {
	return up.has(func(n *graph.Node) bool {
		return v.TimingOf(n) != 0 || v.takesAnyOrder(n) || len(n.Globals) > 0 || v.hasPeriodicTimers(n)
	})
}

func (v *view) hasPeriodicTimers(n *graph.Node) bool {
	isPeriodic := func(p clocks.Pending) bool { return p.Node == n && p.Kind == clocks.PeriodicTimers }
	return slices.ContainsFunc(v.tasks, func(t taskFacts) bool { return slices.ContainsFunc(t.agenda, isPeriodic) })
}

// hadOnlyTimelyNudges reports whether no nudge has taken the clock of a node past a later record of
// one task. Such a nudge only does early what the place of that record would do. A task notes as a
// deviation each record that comes after a nudge has passed its place.
func (v *view) hadOnlyTimelyNudges(n *graph.Node, m *meta.Meta) bool {
	// A record whose time was set back is late before its place is. Expired rows have no place.
	mayBeSetBack := v.upstream(n.Parents...).has(func(up *graph.Node) bool { return up.IsProcessor })
	followsPlaces := !mayBeSetBack && v.TTLOf(n) <= 0 && v.isDecided(v.upstream(n))
	// The end of the input and the idle time of 0.3.0 move clocks without such a note.
	_, isFormer := m.Clocks[meta.IdleClock()]
	hasEnded := m.Marked().End.Goal.IsSet
	return v.is(withLog) && followsPlaces && !isFormer && !hasEnded
}

// isOneSided reports whether a row is absent on one side.
func isOneSided(r diff.Row) bool { return r.Want == nil || r.Got == nil }

// doubtExpiry is for a TTL whose records came in order. A delete only takes a row away, but state
// that is computed from such rows, as a distinct count is, gets another value.
func (v *view) doubtExpiry(n *graph.Node) {
	v.raise(expiryByNudge, n, n.Label()).concerns = isOneSided
	for _, m := range v.Downstream(nil, v.After[n]...) {
		isOwn := slices.Contains(n.Together, m.WrittenStore)
		isException := !v.isInOrder(v.upstream(m)) && m.Order != graph.AnyOrder
		if isOwn || isException {
			v.doubts = append(v.doubts, &doubt{kind: expiryByNudge, node: m, why: expiryByNudge.say(n.Label())})
		}
	}
}
