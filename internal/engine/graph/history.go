package graph

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// History says what the results of a node need of the earlier records of a key. Compaction removes
// those of a topic, and commits leave out those of a table. Each value includes the ones before.
type History uint8

// What results need.
const (
	// LastRecord gives the same rows, and no event that all records would not give.
	LastRecord History = iota
	// PastGroups are those that earlier rows have left empty. An aggregate keeps a row for each.
	PastGroups
	// LastChosen is the last record that is not left out on the way. Without it, rows are missing, but
	// no row is wrong.
	LastChosen
	// UpToFunction means that a result may have the key or the value of any earlier record, if the
	// user's functions choose so.
	UpToFunction
	// EachRecord counts.
	EachRecord
)

// HistoryNeeded returns the most that some nodes need of the records that a node sends.
func (f *Flow) HistoryNeeded(from *Node, ends ...*Node) (most History) {
	all := f.Histories(from)
	for _, n := range ends {
		most = max(most, all[n])
	}
	return most
}

// Histories returns what each node downstream needs of the records that a node sends.
func (f *Flow) Histories(from *Node) map[*Node]History {
	first := thinned{Node: from, isStream: from.Sends == Events}
	if in := f.Input[from]; in != nil {
		first.isResorted = in.Disorder > 0
	}
	all := make(map[*Node]History)
	for _, x := range Walk(func(x thinned) (next []thinned) {
		for _, n := range f.After[x.Node] {
			usesOwnStore := n == x.Node || n == from
			takesOnlyLast := n.Sends == Finals && x.needs == LastRecord // so nothing downstream lacks a record
			if !usesOwnStore && !takesOnlyLast {
				next = append(next, f.through(x, n))
			}
		}
		return next
	}, first) {
		all[x.Node] = max(all[x.Node], x.needs)
	}
	return all
}

// thinned describes what a node sends if only the last record of each key has come.
type thinned struct {
	*Node
	needs History
	// isStream is set until the records are a table, and isResorted if their last one in event time
	// need not be the last in their topic.
	isStream, isResorted bool
	// hasOtherUpdates is set if only the last update of a key is sure to be one of the complete input.
	hasOtherUpdates bool
}

// through returns what a node sends, for what it gets.
func (f *Flow) through(x thinned, n *Node) thinned {
	need := func(h History) { x.needs = max(x.needs, h) }
	leavesOut := n.Filters || n.Splits || n.SendsSeveral || n.DropsDeletes && f.mayDelete(n)
	combinesRows := n.Order != AnyOrder && !n.ReplacesRows
	merges := n.Sends == Events && len(n.Parents) > 1
	isToTable := n.ReplacesRows && !n.NeedsWholeTopic
	switch {
	case f.NeedsEachRecord(n):
		need(EachRecord)
	case n.ShowsChanges, n.Order == ClockOrder, n.Sends == Events && n.Keys == OtherKeys:
		need(UpToFunction)
	case x.hasOtherUpdates && (leavesOut || merges), x.needs == LastChosen && (combinesRows || merges):
		need(UpToFunction)
	case isToTable && x.isStream && x.isResorted:
		need(UpToFunction)
	case leavesOut, isToTable && x.isStream && !n.ExpectsNoDrops: // with NewUnordered, streams drop tombstones
		need(LastChosen)
	case n.KeepsEmptyGroups:
		need(PastGroups)
	}
	x.Node, x.isStream = n, x.isStream && !n.SendsUpdates()
	x.hasOtherUpdates = x.hasOtherUpdates || combinesRows || n.ComparesRows
	return x
}

// NeedsEachRecord reports whether a node itself needs EachRecord of what it gets.
func (f *Flow) NeedsEachRecord(n *Node) bool {
	return n.TakesEvents() || n.IsProcessor || f.StoreOf(n).Layout.Form == state.ByVersion
}

// mayDelete reports whether the table before a node may delete a row.
func (f *Flow) mayDelete(n *Node) bool {
	aggregates := func(m *Node) bool { return m.TakesEvents() || m.KeepsEmptyGroups }
	return slices.ContainsFunc(f.Upstream(aggregates, n), func(m *Node) bool {
		isTopic := f.Input[m] != nil || f.Output[m] != nil
		filters := m.SendsUpdates() && m.IsRowByRow && !m.OnlyMaps && !m.ComparesRows && !isTopic
		ends := f.TTLOf(m) > 0 || f.StoreOf(m).Layout.Form == state.BySession
		return m.ReplacesRows || m.Foreign != nil || filters || ends
	})
}

// TakesEvents reports whether each record counts at a node, and not only the last one of a key.
func (n *Node) TakesEvents() bool {
	isStream := func(p *Node) bool { return !p.SendsUpdates() && !p.GroupsRows }
	aggregates := n.WrittenStore != "" && !n.ReplacesRows && slices.ContainsFunc(n.Parents, isStream)
	return aggregates || n.LooksUpRows
}

// SendsUpdates reports whether the results of a node are a table.
func (n *Node) SendsUpdates() bool { return n.Sends == Updates }

// StreamsUpdates reports whether a node makes records of the updates of a table.
func (n *Node) StreamsUpdates() bool { return n.Sends == EachUpdate && n.Keys == SameKeys }
