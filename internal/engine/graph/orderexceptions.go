package graph

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// Disorder is a reason why event time does not decide the order of a node's records.
type Disorder uint8

// The reasons.
const (
	InCycle        Disorder = iota + 1 // a topic closes a cycle of sub-topologies
	HeldResults                        // of an operator, of keyed timers on either clock, or the deletes of a TTL
	GlobalRows                         // a global table has the rows of the moment
	Calls                              // a service answers
	UsersTopic                         // the topology writes it and reads it again
	PeriodicTimers                     // only if a processor starts one: the graph does not tell
	// The last two are of nodes that do get their records in order: see Flow.TimingOf.
	MergedUpdates // a buffer leaves some out; the last row is the same
	EarlierTimes  // a function may give them to records, before a node that goes by time
)

// OrderException is a node whose results may differ from those of one log in event-time order.
type OrderException struct {
	Node  *Node
	Why   Disorder
	Cause *Node // the source or operator upstream at which order ends; it may be Node
}

// OrderExceptions returns an exception for each node whose results depend on an order that event
// time does not decide, or on the results of such a node. Nodes without state are left out.
func (g *Graph) OrderExceptions() []OrderException {
	return g.orderExceptions(func(OrderException) bool { return true })
}

// HarmfulExceptions is OrderExceptions without the nodes whose results a delay does not change.
// isCovered reports whether the table of a JoinAsOf had the rows of all its records' times.
func (g *Graph) HarmfulExceptions(isCovered func(join *Node) bool) []OrderException {
	f := NewFlow(Parents, g.Subs...)
	return g.orderExceptions(func(x OrderException) bool {
		findsSameRows := x.delaysJoinAsOf() && isCovered(x.Node)
		return !findsSameRows && !f.getsOnlySorted(x)
	})
}

// AdvisedExceptions is OrderExceptions without those that the user need not act on, and those for
// which hasAdvice returns false.
func (g *Graph) AdvisedExceptions(hasAdvice func(OrderException) bool) []OrderException {
	f := NewFlow(Parents|Repartitions|Rereads, g.Subs...)
	return g.orderExceptions(func(x OrderException) bool {
		isAwaited := x.Why == UsersTopic && f.isAwaitedHistory(x.Cause)
		return !isAwaited && !f.IsMendedByInOrder(x) && hasAdvice(x)
	})
}

// IsMendedByInOrder reports whether an InOrder gives a node the order that an exception has lost,
// as the remedy of a refusal does.
func (f *Flow) IsMendedByInOrder(x OrderException) bool {
	hasWatermark := x.IsDelay() || x.Why == InCycle || x.Why == UsersTopic && f.Input[x.Cause].Linked
	sharesStore := slices.ContainsFunc(f.Sub[x.Node].Nodes, func(m *Node) bool {
		return m != x.Node && x.Node.DependsOn(m) && !slices.Contains(x.Node.Upstream(), m)
	})
	isOfOtherTimers := f.hasKeyedTimers(x.Cause) && f.Sub[x.Cause] != f.Sub[x.Node] // see adviseOrder
	return hasWatermark && !isOfOtherTimers && !sharesStore && f.isSortedAgain(x)
}

// TimingOf returns what a node leaves to timing even if its records are in order, or 0.
func (f *Flow) TimingOf(n *Node) Disorder {
	switch {
	case n.Holds == UntilCommit, n.Holds != HoldsNothing && n.SendsUpdates():
		return MergedUpdates
	case n.SetsTime && slices.ContainsFunc(f.Downstream(nil, n), f.goesByClock):
		return EarlierTimes
	}
	return 0
}

// goesByClock reports whether a node closes windows, fires timers, or meets entries that expire.
func (f *Flow) goesByClock(n *Node) bool {
	expires := func(m *Node) bool { return f.TTLOf(m) > 0 }
	findsExpiring := func(store string) bool { return slices.ContainsFunc(f.Writers[store], expires) }
	hasClock := n.Order == ClockOrder || n.Holds == UntilEventTime || f.StoreOf(n).HasRetention()
	return hasClock || expires(n) || slices.ContainsFunc(n.Lookups, findsExpiring)
}

// IsDelay reports whether the records of the node only come later than their places.
func (x OrderException) IsDelay() bool { return x.Why == HeldResults || x.Why == PeriodicTimers }

// delaysJoinAsOf reports whether the node finds the row of a result's time, whenever that result
// comes.
func (x OrderException) delaysJoinAsOf() bool { return x.IsDelay() && x.Node.JoinsAsOf }

// isAwaitedHistory reports whether a source only fills a versioned table, and all joins with that
// wait for its watermark. Its order among other inputs does not matter then.
func (f *Flow) isAwaitedHistory(source *Node) bool {
	nodes := f.Downstream(nil, source)
	if !f.Input[source].Linked || len(nodes) != 2 || f.StoreOf(nodes[1]).Layout.Form != state.ByVersion {
		return false
	}
	store := nodes[1].WrittenStore
	return !slices.ContainsFunc(f.Nodes, func(n *Node) bool {
		reads := slices.Contains(n.Lookups, store) || slices.Contains(n.Stores, store)
		return reads && !n.hasWaitFor()
	})
}

// getsOnlySorted reports whether the cause of an exception is an InOrder in the node's own task,
// whose records meet nothing else on their way or at the node. Their order is what InOrder is for.
func (f *Flow) getsOnlySorted(x OrderException) bool {
	n := x.Node
	between := f.Upstream(func(m *Node) bool { return m == x.Cause }, n)
	if !x.Cause.Sorts() || !slices.Contains(between, x.Cause) || len(f.inputsAmong(between)) > 0 {
		return false
	}
	for _, d := range f.Sub[n].Stores {
		isUsed := n.writes(d.Name) || slices.Contains(n.Lookups, d.Name)
		isShared := slices.ContainsFunc(f.Writers[d.Name], func(m *Node) bool { return !slices.Contains(between, m) })
		if isUsed && (d.TTL > 0 || isShared) {
			return false
		}
	}
	return true
}

func (g *Graph) orderExceptions(counts func(OrderException) bool) (all []OrderException) {
	f := NewFlow(Parents|Repartitions|Rereads, g.Subs...)
	shared := NewFlow(Parents|Repartitions|Rereads|SharedStores, g.Subs...)
	isAnyOrder := func(n *Node) bool { return n.Order == AnyOrder }
	found := make(map[*Node]OrderException)
	for _, cause := range f.Nodes {
		why, reached := f.disorderOf(cause)
		if why != GlobalRows { // those delay no record
			reached = append(reached, f.expiringFor(reached)...)
		}
		for _, n := range shared.Downstream(nil, slices.DeleteFunc(reached, isAnyOrder)...) {
			x := OrderException{n, why, cause}
			old, isFound := found[n]
			isWorse := !isFound || why < old.Why
			if !isAnyOrder(n) && isWorse && counts(x) {
				found[n] = x
			}
		}
	}
	for _, n := range f.Nodes {
		if x, ok := found[n]; ok {
			all = append(all, x)
		}
	}
	return all
}

// expiringFor returns the writers of the stores with a TTL in which some nodes look rows up. Rows
// stay for records that are delayed, so a later update may come in place of their deletes.
func (f *Flow) expiringFor(readers []*Node) (writers []*Node) {
	for _, n := range readers {
		for _, store := range slices.Concat(n.Lookups, n.Stores) {
			writers = append(writers, f.Writers[store]...)
		}
	}
	return slices.DeleteFunc(writers, func(n *Node) bool { return f.StoreOf(n).TTL <= 0 })
}

// disorderOf returns why order ends at a node, and the nodes that this reaches.
func (f *Flow) disorderOf(n *Node) (Disorder, []*Node) {
	switch in := f.Input[n]; {
	case in != nil && in.ClosesCycle():
		return InCycle, f.Downstream(nil, n)
	case in != nil && !in.Repartition && len(f.Before[n]) > 0:
		return UsersTopic, f.Downstream(nil, n)
	case len(n.Globals) > 0:
		return GlobalRows, f.Downstream(nil, n)
	case n.Holds == UntilAnswer:
		return Calls, f.Downstream(nil, n)
	}
	delay, reached := f.delayOf(n)
	if delay == MaybeTimers {
		return PeriodicTimers, reached
	}
	// A lookup finds an update only once it has left the buffer.
	readers := slices.DeleteFunc(slices.Clone(f.Nodes), func(m *Node) bool { return !slices.Contains(m.Buffers, n) })
	return HeldResults, append(reached, f.Downstream(nil, readers...)...)
}
