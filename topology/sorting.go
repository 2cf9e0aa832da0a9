package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// This file alone decides which inputs are sorted: see graph.Sorting.
//
// An input with state is sorted in a repartition topic that keeps partition numbers, so no key
// moves. Sorting in the source's own queue would put state ahead of the committed offset, and
// savepoints, pauses and replays rely on the opposite.

// ordering is the part of a node for that.
type ordering struct {
	op *op
	// folds is set if the node aggregates with a function of the user, which may depend on order.
	folds bool
	// cutsSessions is set for sessions with MaxLength, where order decides which records are together.
	cutsSessions bool
	// mergesWindows is set for sessions, sliding windows and slices. What they do with a record that
	// is past its grace period depends on the records before it.
	mergesWindows bool
	source        *topicSource // of a user's topic
	sorting       graph.Sorting
	// sortedBy is the sorting topic that a source reads in place of its own, and copier the source
	// that fills it. Keys stay in their partitions, so all else that the node says of them holds.
	sortedBy *graph.Topic
	copier   *node
}

// aggregates declares that n aggregates the records of a grouping with some options.
func (n *node) aggregates(grouping settings) {
	n.run.Commutes = n.run.Commutes || grouping.anyOrder
	n.folds = n.op == opAggregate || n.op == opReduce || n.op == opCogroup
}

// planSorting sorts the users' topics whose order matters, and no repartition topic whose order
// does not.
func (b *Builder) planSorting() {
	x := newOrderNeeds(b)
	for _, n := range b.nodes {
		// Also with NewUnordered, which may take over rows that an earlier build has sorted in part.
		n.sorting.SkipsOldRows = n.kind == source && n.topic.Repartition && x.feedsTable(n)
	}
	if b.strict == nil {
		return
	}
	subs := b.subTopologies()
	for _, p := range subs {
		for _, n := range p.nodes {
			n.run.MayCommute = n.folds && !x.goesByClock(n)
			n.run.Minds = n.minds()
			if n.kind == source {
				n.sorting = x.sortingOf(n)
			}
		}
	}
	for _, p := range subs {
		for _, n := range p.nodes {
			if n.sorting.Disorder > 0 && !p.onlyPassesOn() {
				n.source.addSortingTopic()
			}
		}
	}
}

// onlyPassesOn reports whether the repartition topics that a sub-topology writes can sort its
// inputs. It must keep nothing. Nor may it read a repartition topic, or it could be part of a
// cycle, where nothing is sorted.
func (p *subTopology) onlyPassesOn() bool {
	return !slices.ContainsFunc(p.nodes, func(n *node) bool {
		return n.keepsState() || n.run.Holds != graph.HoldsNothing || n.kind == source && n.topic.Repartition
	})
}

func (n *node) keepsState() bool { return n.run.Order != graph.AnyOrder && !n.joinsGlobal() }

func (n *node) joinsGlobal() bool { return n.run.LooksUpRows && n.joinedTable == nil }

// expires reports whether n keeps aggregates or rows with a TTL. A record that comes out of turn
// finds them gone, or still there.
func (n *node) expires() bool {
	return slices.ContainsFunc(n.stores, func(d *state.Decl) bool { return d.TTL > 0 && n.changes(d) })
}

// orderNeeds finds the operators that depend on the order of a source.
type orderNeeds struct {
	delay int64 // ms
	// next has the nodes that get the results of a node, or that use a store which it writes.
	next map[*node][]*node
	// behindPairs has the nodes that get the results of a join of streams.
	behindPairs []*node
	// behindUserTimes has those whose records may have got their times from user code.
	behindUserTimes []*node
}

func newOrderNeeds(b *Builder) *orderNeeds {
	x := &orderNeeds{next: make(map[*node][]*node)}
	if b.strict != nil {
		x.delay = b.strict.MaxDelay.Milliseconds()
	}
	for _, n := range b.nodes {
		for _, m := range b.nodes {
			sharesStore := m != n && slices.ContainsFunc(m.stores, n.changes)
			if m.from == n || slices.Contains(m.parents, n) || sharesStore {
				x.next[n] = append(x.next[n], m)
			}
		}
	}
	x.behindPairs = x.reach(nowhere, those(b.nodes, func(n *node) bool { return n.op == opJoinThis })...)
	setsTime := func(n *node) bool { return n.run.SetsTime || n.run.IsProcessor }
	x.behindUserTimes = x.reach(nowhere, those(b.nodes, setsTime)...)
	return x
}

// sortingOf decides about a source.
func (x *orderNeeds) sortingOf(src *node) (s graph.Sorting) {
	for _, n := range x.dependents(src, x.makesOwnOrder) {
		s.NeededBy = append(s.NeededBy, n.run)
	}
	s.SkipsOldRows = src.sorting.SkipsOldRows
	switch {
	case src.topic.Repartition && x.mustSortForLateRecords(src):
		s.NeededBy = nil // plan would advise AnyOrder, which does not end this wait
	case src.topic.Repartition:
		s.TakesAnyOrder = x.takesAnyOrder(src)
	case src.source == nil: // of a global table
	default:
		s.LogOrder = x.logOrderOf(src.source)
		if s.LogOrder == 0 && len(s.NeededBy) > 0 {
			s.Disorder, s.SkipsOldRows = x.delay, x.feedsTable(src)
		}
	}
	return s
}

func (x *orderNeeds) logOrderOf(s *topicSource) graph.LogOrder {
	switch {
	case s.isCaptured:
		return graph.Captured
	case slices.ContainsFunc(s.b.stores, func(ref *storeRef) bool { return ref.source == s.node }):
		return graph.Restored
	case s.topic.isInLogOrder:
		return graph.DeclaredInLogOrder
	case !s.hasOwnTime:
		return graph.Untimed
	case x.delay == 0:
		return graph.NoDelayDeclared
	}
	return 0
}

// feedsTable reports whether a table without history reads the topic of a source, or whether its
// tombstones may delete rows. Any output may turn out to be compacted.
func (x *orderNeeds) feedsTable(src *node) bool {
	return slices.ContainsFunc(x.next[src], func(n *node) bool { return n.op == opTableSource && !n.keepsHistory() }) ||
		src.passesTombstones(func(string) bool { return true })
}

func (n *node) keepsHistory() bool {
	return slices.ContainsFunc(n.stores, func(d *state.Decl) bool {
		return d.Layout.Form == state.ByVersion && n.changes(d)
	})
}

// reach returns some nodes and all that their records affect, up to and with those for which stops
// returns true.
func (x *orderNeeds) reach(stops func(*node) bool, from ...*node) []*node {
	return graph.Walk(func(n *node) []*node {
		if stops(n) {
			return nil
		}
		// A join that waits out the delay finds the rows of a history in any order.
		return slices.DeleteFunc(slices.Clone(x.next[n]), func(m *node) bool {
			return m.run.JoinsAsOf && m.run.Waits >= x.delay && !slices.Contains(m.parents, n)
		})
	}, from...)
}

func nowhere(*node) bool { return false }

// dependents returns the nodes within the reach of a source whose results depend on its order.
func (x *orderNeeds) dependents(src *node, stops func(*node) bool) []*node {
	reached := x.reach(stops, src)
	// Only the last row of an aggregation or of a join of tables is the same in any order. State that
	// gets each update as an event sees more: the first visit of a user may fall into another hour.
	combiners := those(reached, (*node).combinesRecords)
	streams := those(x.reach(stops, combiners...), func(n *node) bool {
		return n.run.Sends == graph.EachUpdate && !n.run.GroupsRows
	})
	behindUpdates := x.reach(stops, streams...)
	return those(reached, func(n *node) bool {
		return x.dependsOnOrder(n, reached) || n.keepsState() && slices.Contains(behindUpdates, n)
	})
}

func those(all []*node, is func(*node) bool) []*node {
	return slices.DeleteFunc(slices.Clone(all), func(n *node) bool { return !is(n) })
}

// combinesRecords reports whether n makes one row of several records.
func (n *node) combinesRecords() bool {
	others := []*op{opDistinct, opTop, opRowReduce, opRowAggregate, opExtreme, opTableDistinct, opTableTop,
		opTableJoinThis, opTableJoinOther}
	return n.folds || n.run.Commutes || slices.Contains(others, n.op)
}

// dependsOnOrder reports whether the results of n depend on the order in which some nodes work.
func (x *orderNeeds) dependsOnOrder(n *node, reached []*node) bool {
	switch {
	case n.run.JoinsAsOf: // its own records find the rows of their time in any order
		return slices.ContainsFunc(reached, func(m *node) bool { return slices.ContainsFunc(n.lookups, m.changes) })
	case n.run.LooksUpRows:
		return !n.joinsGlobal()
	}
	return n.minds() == graph.MindsTurn || x.goesByClock(n)
}

// minds returns what a late record can miss in the state of n.
func (n *node) minds() graph.Minding {
	switch {
	case n.run.IsProcessor, n.op == opSequence, n.op == opDeduplicate, n.op == opToTable, n.folds && !n.run.Commutes:
		return graph.MindsTurn
	case n.expires() && n.op != opTableSource: // the log decides the rows of a Table
		return graph.MindsExpiry
	}
	return 0
}

// goesByClock reports whether the state of n depends on order through time, whatever its function.
func (x *orderNeeds) goesByClock(n *node) bool {
	dropsDisorder := n.run.Windows != nil && n.run.Windows.Grace < x.delay // as late
	return dropsDisorder || n.cutsSessions || n.expires()
}

// makesOwnOrder reports whether the results of n come in the same order, whatever that of its
// records.
func (x *orderNeeds) makesOwnOrder(n *node) bool {
	if n.op != opInOrder || n.run.Waits < x.delay {
		return n.op == opFinal
	}
	// The clock of a TTL does not wait for InOrder. And InOrder leaves the pairs of one record, which
	// have the same time, in the order in which its partners have come.
	return !slices.ContainsFunc(x.reach(nowhere, n), (*node).expires) && !slices.Contains(x.behindPairs, n)
}

// takesAnyOrder reports whether the records of a repartition topic end in aggregations that
// commute, and nothing goes by the updates on the way to their last values.
func (x *orderNeeds) takesAnyOrder(src *node) bool {
	commutes := func(n *node) bool { return n.run.Commutes }
	showsOrder := func(n *node) bool {
		isOutput := n.kind == sinkNode && !n.topic.Repartition
		return isOutput || n.keepsState() && !commutes(n)
	}
	before := x.reach(commutes, src)
	return slices.ContainsFunc(before, commutes) && !slices.ContainsFunc(before, showsOrder) &&
		len(x.dependents(src, nowhere)) == 0
}

// mustSortForLateRecords reports whether windows downstream of a repartition topic can tell only in
// a record's turn whether it is late. Others go by its place: see order.Lagging.
func (x *orderNeeds) mustSortForLateRecords(src *node) bool {
	return slices.ContainsFunc(x.reach(nowhere, src), func(n *node) bool {
		// A record with an earlier time from user code is behind its place by design.
		return n.mergesWindows || n.run.Windows != nil && slices.Contains(x.behindUserTimes, n)
	})
}

// markSorting tells the graph what planSorting has decided.
func (b *Builder) markSorting(g *graph.Graph) {
	inputs := inputsByNode(g)
	for _, n := range b.nodes {
		if in := inputs[n.run]; in != nil {
			in.Sorting = n.sorting
		}
	}
	for _, n := range b.nodes {
		if n.copier != nil {
			linkSortingTopic(inputs[n.copier.run], inputs[n.run])
		}
	}
}

func inputsByNode(g *graph.Graph) map[*graph.Node]*graph.Input {
	inputs := make(map[*graph.Node]*graph.Input)
	for _, in := range g.Inputs() {
		inputs[in.Node] = in
	}
	return inputs
}
