package graph

import (
	"maps"
	"slices"
)

// Deadline is a node whose results can change, without any drop, if a record of an input comes
// late. Sums have none, because order does not matter to them. Fixed windows have none, because
// they drop what is too late. Timers and TTLs have none, because nothing remembers that a timer has
// fired or that an entry has expired.
type Deadline struct {
	Node *Node
	Kind DeadlineKind
	// Allowance is by how many ms the topology lets a record be behind: a grace period, and the waits
	// of InOrder, WaitFor and JoinTableWithin.
	Allowance int64
	// Others are the sources of the other side of a join with a table. They are in the same task.
	Others []*Node
}

// DeadlineKind says what a late record misses.
type DeadlineKind uint8

// The kinds of deadlines.
const (
	// RecordAtJoin is for a stream's record, which would find a row that is newer than it is.
	RecordAtJoin DeadlineKind = iota + 1
	// RowAtJoin is for a table's row, without which later records have been joined.
	RowAtJoin
	// AfterGrace is for a record whose match or session may be gone: see Windows.MissesSilently.
	AfterGrace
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

// allowances returns the inputs whose late records reach some nodes, each with the least time for
// which InOrder waits for them on the way. Final results and suppressed rows are on time however
// late their records were, so the search ends there.
func (f *Flow) allowances(to ...*Node) map[*Input]int64 {
	least := make(map[*Node]int64)
	var visit func(n *Node, wait int64)
	visit = func(n *Node, wait int64) {
		isHeld := n.Sends != Events && n.Holds == UntilEventTime
		if known, isKnown := least[n]; isHeld || isKnown && known <= wait {
			return
		}
		least[n] = wait
		if n.Sorts() {
			wait += n.Grace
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
	isElsewhere := func(in *Input, _ int64) bool { return f.Sub[in.Node] != f.Sub[x.node] }
	streams, tables := f.allowances(f.senders(x.node)...), f.allowances(x.writers...)
	maps.DeleteFunc(streams, isElsewhere)
	maps.DeleteFunc(tables, isElsewhere)
	// A stream that also feeds the table meets its rows in its own order, however late it is.
	maps.DeleteFunc(tables, func(in *Input, _ int64) bool { return !slices.Contains(x.table, in.Node) })
	if len(streams) == 0 || len(tables) == 0 {
		return
	}
	rowsMayLag := x.node.Waits + slices.Min(slices.Collect(maps.Values(streams)))
	for in := range tables {
		in.Deadlines = append(in.Deadlines, Deadline{x.node, RowAtJoin, rowsMayLag, sourcesOf(streams)})
	}
	if x.readsHistory() { // a record that is older than the history is counted as "expired"
		return
	}
	for in := range streams {
		in.Deadlines = append(in.Deadlines, Deadline{x.node, RecordAtJoin, 0, sourcesOf(tables)})
	}
}

func sourcesOf(inputs map[*Input]int64) (sources []*Node) {
	for in := range inputs {
		sources = append(sources, in.Node)
	}
	return sources
}

// findGraceDeadlines gives the inputs upstream of sessions and joins of streams their deadlines.
func (f *Flow) findGraceDeadlines() {
	for _, n := range f.Nodes {
		if n.Windows == nil || !n.Windows.MissesSilently {
			continue
		}
		for in, wait := range f.allowances(f.senders(n)...) {
			in.Deadlines = append(in.Deadlines, Deadline{Node: n, Kind: AfterGrace, Allowance: n.Windows.Grace + wait})
		}
	}
}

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
