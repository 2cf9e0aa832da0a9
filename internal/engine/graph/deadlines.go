package graph

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// Disorder fires the alert only for an input with a Deadline, because an alert that right services
// get is soon ignored. Package readers watches whether a record has met a later use of its key.

// Deadline is a node whose results can change, without any drop, if a record of an input comes
// late. Counts without a TTL have none, because order does not matter to them. Nor does the end of
// a fixed window make one, because what is too late for it is dropped.
type Deadline struct {
	Node *Node
	Kind DeadlineKind
	// Allowance is by how many ms the topology lets a record be behind: a grace period, and the waits
	// of InOrder, WaitFor and JoinTableWithin.
	Allowance int64
	// Others are the sources of the other side of a join with a table. They are in the same task.
	Others []*Node
	// IsImmediate is set if a record that does not reach Node while it is being processed never will,
	// because an operator such as Filter or Deduplicate has removed it.
	IsImmediate bool
	// NeedsProof is set if a record misses the deadline only if Node says so: see
	// drops.Node.Overtaken. Otherwise that is presumed of any record which is slower than the delay.
	NeedsProof bool
	// Sorter is an InOrder that the records pass on their way to Node, or Node itself, or nil.
	Sorter *Node
	// AsOf says how to write a RecordAtJoin with JoinAsOf.
	AsOf string
}

// DeadlineKind says what a late record misses.
type DeadlineKind uint8

// The kinds of deadlines.
const (
	// RecordAtJoin is for a stream's record, which would find a row that is newer than it is.
	RecordAtJoin DeadlineKind = iota + 1
	// RowAtJoin is for a table's row, without which later records have been joined.
	RowAtJoin
	// AfterGrace is for a record whose match or session may be gone: see Windows.MissesSilently. It
	// is also for one that is too late for an InOrder.
	AfterGrace
	// InTurn is for a record at a node that minds the order of each key's records: see Minding.
	InTurn
)

// Minding says what changes the results of a node with state, apart from joins, if a record is
// late.
type Minding uint8

const (
	// MindsExpiry is for a node whose entries have a TTL, and that otherwise takes any order.
	MindsExpiry Minding = iota + 1
	// MindsTurn is for a node that minds any later record, timer or expiry of the same key.
	MindsTurn
)

// Windows describes the windows of an aggregation, or of one side of a join of streams.
type Windows struct {
	Grace int64 // ms; unlike Node.Grace, it is without the gap of sessions
	// MissesSilently is set if a record that is further behind than Grace may be accepted, although
	// the session or the match that it belongs to is gone.
	MissesSilently bool
}

// senders returns the nodes whose records n passes on or aggregates. A table whose rows only
// release the waiting records of a join is not among them.
func (f *Flow) senders(n *Node) []*Node {
	if before := f.Before[n]; n.GetsUpdates && len(before) > 1 {
		return before[:len(before)-1]
	}
	return f.Before[n]
}

// holdsRows reports whether a node sends final results or suppressed rows. These are on time
// however late their records were.
func holdsRows(n *Node) bool { return n.Sends != Events && n.Holds == UntilEventTime }

// allowances returns the inputs whose records reach some nodes, each with the least time for which
// InOrder or the grace of a Final delays them on the way. The search leaves out the nodes for which
// skips returns true. skips may be nil.
func (f *Flow) allowances(skips func(*Node) bool, to ...*Node) map[*Input]int64 {
	least := make(map[*Node]int64)
	var visit func(n *Node, wait int64)
	visit = func(n *Node, wait int64) {
		known, isKnown := least[n]
		hasShorterWay := isKnown && known <= wait
		if hasShorterWay || skips != nil && skips(n) {
			return
		}
		least[n] = wait
		switch {
		case n.Sorts():
			wait += n.Grace
		case n.Sends == Finals && n.Parents[0].Windows != nil:
			wait += n.Parents[0].Windows.Grace
		}
		for _, sender := range f.senders(n) {
			visit(sender, wait)
		}
	}
	for _, n := range to {
		visit(n, 0)
	}
	byInput := make(map[*Input]int64)
	for n, wait := range least {
		if in := f.Input[n]; in != nil {
			byInput[in] = wait
		}
	}
	return byInput
}

// findJoinDeadlines gives the inputs of a join's own task their deadlines. A record that was late
// in a task upstream is late here too: its stamp says so.
func (f *Flow) findJoinDeadlines(x lookUp) {
	local := func(inputs map[*Input]int64) map[*Input]int64 {
		maps.DeleteFunc(inputs, func(in *Input, _ int64) bool { return f.Sub[in.Node] != f.Sub[x.node] })
		return inputs
	}
	// Final results miss a late row too, so the search for its streams skips nothing.
	streams, tables := local(f.allowances(nil, f.senders(x.node)...)), local(f.allowances(holdsRows, x.writers...))
	for in := range tables {
		if others := sourcesBeside(in, streams); len(others) > 0 {
			mayLag := x.node.Waits + slices.Min(slices.Collect(maps.Values(streams)))
			in.Deadlines = append(in.Deadlines, Deadline{Node: x.node, Kind: RowAtJoin, Allowance: mayLag, Others: others})
		}
	}
	if x.readsHistory() { // a record that is older than the history is counted as "expired"
		return
	}
	for in := range local(f.allowances(holdsRows, f.senders(x.node)...)) {
		if others := sourcesBeside(in, tables); len(others) > 0 {
			in.Deadlines = append(in.Deadlines, Deadline{Node: x.node, Kind: RecordAtJoin, Others: others,
				IsImmediate: f.reachesAtOnce(in, x.node), NeedsProof: f.seesNewerRows(in, x), AsOf: x.adviseAsOf()})
		}
	}
}

// seesNewerRows reports whether the store of a join shows, while a record of an input is being
// processed, that its row has changed since the record's time.
func (f *Flow) seesNewerRows(in *Input, x lookUp) bool {
	n := x.node
	holds := func(m *Node) bool { return m.Holds != HoldsNothing }
	hasPlainRows := len(n.Lookups) == 1 && f.StoreOf(x.writers[0]).Layout.Form == state.ByKey
	return n.LooksUpRows && hasPlainRows && len(n.Buffers) == 0 && f.reachesAtOnce(in, n) &&
		!slices.ContainsFunc(x.table, holds)
}

// findTurnDeadlines gives the inputs of a task the deadlines of its nodes that mind their order.
func (f *Flow) findTurnDeadlines() {
	for _, n := range f.Nodes {
		if n.Minds == 0 {
			continue
		}
		upstream := n.Upstream()
		for _, in := range f.inputsAmong(upstream) {
			// The records of such a topic come out of turn although every producer is punctual.
			if in.IsHeldUpstream() || in.ClosesCycle() {
				continue
			}
			d := Deadline{Node: n, Kind: InTurn, NeedsProof: true}
			isOnTheWay := func(m *Node) bool { return m.Sorts() && slices.Contains(m.Upstream(), in.Node) }
			if i := slices.IndexFunc(upstream, isOnTheWay); i >= 0 {
				d.Sorter = upstream[i]
			}
			in.Deadlines = append(in.Deadlines, d)
		}
	}
}

// findSorterDeadlines gives a deadline to each InOrder that sorts for the readers of an output. A
// node downstream that minds the order has its own, and knows better.
func (f *Flow) findSorterDeadlines() {
	isOutput := func(n *Node) bool { return f.Output[n] != nil && !f.Output[n].Repartition }
	hasState := func(n *Node) bool { return n.Order != AnyOrder }
	for _, n := range f.Nodes {
		if !n.Sorts() || !slices.ContainsFunc(f.Downstream(hasState, f.After[n]...), isOutput) {
			continue
		}
		for in, wait := range f.allowances(holdsRows, n) {
			if f.Sub[in.Node] == f.Sub[n] && !in.IsHeldUpstream() && !in.ClosesCycle() {
				in.Deadlines = append(in.Deadlines, Deadline{Node: n, Kind: AfterGrace, Sorter: n, Allowance: wait,
					IsImmediate: f.reachesAtOnce(in, n)})
			}
		}
	}
}

// sourcesBeside returns the sources of some inputs, without one. An input that feeds both sides of
// a join meets its own rows in its own order, however late it is.
func sourcesBeside(own *Input, inputs map[*Input]int64) (sources []*Node) {
	for in := range inputs {
		if in != own {
			sources = append(sources, in.Node)
		}
	}
	return sources
}

// reachesAtOnce returns Deadline.IsImmediate.
func (f *Flow) reachesAtOnce(in *Input, n *Node) bool {
	mayKeep := func(m *Node) bool { return m.Holds != HoldsNothing }
	return f.Sub[in.Node] == f.Sub[n] && !slices.ContainsFunc(n.Upstream(), mayKeep)
}

// findGraceDeadlines gives the inputs upstream of sessions and joins of streams their deadlines.
func (f *Flow) findGraceDeadlines() {
	for _, n := range f.Nodes {
		// With an OnDrop, the user has accepted that records beyond the grace period do not count.
		_, acceptsLate := n.DropPolicy("late")
		_, acceptsExpired := n.DropPolicy("expired")
		if n.Windows == nil || !n.Windows.MissesSilently || acceptsLate || acceptsExpired {
			continue
		}
		inputs := f.allowances(holdsRows, f.senders(n)...)
		// The stamps of held records no longer say how late they were, so tasks upstream must look.
		isHeldUpstream := slices.ContainsFunc(slices.Collect(maps.Keys(inputs)), (*Input).IsHeldUpstream)
		for in, wait := range inputs {
			if isHeldUpstream || f.Sub[in.Node] == f.Sub[n] {
				in.Deadlines = append(in.Deadlines,
					Deadline{Node: n, Kind: AfterGrace, Allowance: n.Windows.Grace + wait, IsImmediate: f.reachesAtOnce(in, n)})
			}
		}
	}
}

// dropRereadDeadlines takes the deadlines from the inputs whose records have passed a user's topic
// that the topology writes itself. They are late by design, and plan says so. A join with WaitFor
// goes by the watermark of such a topic, so it can still tell.
func (g *Graph) dropRereadDeadlines(f *Flow) {
	for _, reread := range g.Inputs() {
		if reread.IsInternal() || g.IsSource(reread) {
			continue
		}
		for _, in := range f.inputsAmong(f.Downstream(nil, reread.Node)) {
			in.Deadlines = slices.DeleteFunc(in.Deadlines, func(d Deadline) bool {
				canTell := in.Linked && d.IsAwaited()
				return !canTell
			})
		}
	}
}

// IsAwaited reports whether the deadline is that of a row at a JoinAsOf with WaitFor.
func (d *Deadline) IsAwaited() bool { return d.Kind == RowAtJoin && d.Node.hasWaitFor() }

// hasWaitFor reports whether the node is a JoinAsOf whose records wait for late rows.
func (n *Node) hasWaitFor() bool { return n.JoinsAsOf && n.Waits > 0 }

// IsHeldUpstream reports whether records of the input may be older than their places by design.
func (in *Input) IsHeldUpstream() bool { return in.Repartition && in.Delay > MaybeTimers }

// findOrigins sets Input.origins.
func (f *Flow) findOrigins() {
	for _, in := range f.Input {
		if !in.Repartition {
			continue
		}
		for _, source := range f.inputsAmong(Walk(f.senders, in.Node)) {
			if !source.Repartition {
				in.origins = append(in.origins, source.Origins()...)
			}
		}
		slices.Sort(in.origins)
	}
}

// Origins returns the users' topics, or the patterns, that the records of an input come from.
func (in *Input) Origins() []string {
	switch {
	case in.Repartition:
		return in.origins
	case in.Pattern != nil:
		return []string{in.Pattern.Expr}
	}
	return []string{in.Name}
}
