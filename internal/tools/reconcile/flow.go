package reconcile

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

type nodes map[*graph.Node]bool

// flow says where the records of each node come from, through repartition topics and stores.
type flow struct {
	*graph.Flow // of records alone
	withStores  *graph.Flow
	withLinks   *graph.Flow // also through the users' topics that it reads again
	known       map[*graph.Node]nodes
}

func newFlow(g *graph.Graph) *flow {
	const records = graph.Parents | graph.Repartitions
	return &flow{graph.NewFlow(records, g.Subs...), graph.NewFlow(records|graph.SharedStores, g.Subs...),
		graph.NewFlow(records|graph.SharedStores|graph.Rereads, g.Subs...), make(map[*graph.Node]nodes)}
}

// upstream returns some nodes, and all that their results depend on.
func (f *flow) upstream(of ...*graph.Node) nodes {
	if len(of) == 1 && f.known[of[0]] != nil {
		return f.known[of[0]]
	}
	found := make(nodes)
	for _, n := range f.withStores.Upstream(nil, of...) {
		found[n] = true
	}
	if len(of) == 1 {
		f.known[of[0]] = found
	}
	return found
}

func (set nodes) has(f func(*graph.Node) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(set)), f)
}

func filter(all []*graph.Node, keeps func(*graph.Node) bool) []*graph.Node {
	return slices.DeleteFunc(slices.Clone(all), func(n *graph.Node) bool { return !keeps(n) })
}

// isRacy reports whether the log leaves open in which order records reach some nodes.
func (f *flow) isRacy(upstream nodes) bool { return recompute.IsRacy(f.Flow, maps.Keys(upstream)) }

// keepsKeys reports whether the records of a node keep their keys on the way through some nodes. A
// processor's own state is no exception: it may use the row of any key for any result.
func (f *flow) keepsKeys(from *graph.Node, through nodes) bool {
	isBehind := func(n *graph.Node) bool { return f.upstream(n)[from] }
	// Behind a topic, a window or a slot may be part of the key.
	mayExtend := func(n *graph.Node) bool { return isBehind(n) && isComputed(n) }
	return !from.IsProcessor && !f.StoreOf(from).Layout.IsByID && !through.has(func(n *graph.Node) bool {
		return n != from && isBehind(n) &&
			(!hasOwnKeys(n) || f.StoreOf(n).Layout.IsByID || f.Input[n] != nil && f.upstream(n).has(mayExtend))
	})
}

// tableOf returns the nodes of the table with which a node joins a stream.
func (f *flow) tableOf(n *graph.Node) nodes {
	if !joinsTable(n) {
		return nil
	}
	return f.rowsOf(n)
}

// rowsOf returns the other writers of the stores that a node reads, and all that is upstream.
func (f *flow) rowsOf(n *graph.Node) nodes {
	writers := slices.Clone(n.Buffers)
	for _, store := range slices.Concat(n.Lookups, n.Stores) {
		writers = append(writers, f.Writers[store]...)
	}
	return f.upstream(slices.DeleteFunc(writers, func(m *graph.Node) bool { return m == n })...)
}

func (f *flow) named(name string) *graph.Node {
	if i := slices.IndexFunc(f.Nodes, func(n *graph.Node) bool { return n.Name == name }); i >= 0 {
		return f.Nodes[i]
	}
	return nil
}

func isFinal(n *graph.Node) bool    { return n.Sends == graph.Finals }
func joinsTable(n *graph.Node) bool { return n.LooksUpRows }
func callsOut(n *graph.Node) bool   { return n.Holds == graph.UntilAnswer }
func keepsState(n *graph.Node) bool { return n.IsProcessor || n.WrittenStore != "" }

// regroupsRows reports whether a node gives the updates of a table other keys. It also takes the
// old values back, so only the last update counts for the values behind it.
func regroupsRows(n *graph.Node) bool { return n.Sends == graph.EachUpdate && n.Keys != graph.SameKeys }

// isOnCommit reports whether commits decide which updates of a table are sent.
func isOnCommit(n *graph.Node) bool { return n.Holds == graph.UntilCommit && n.Sends == graph.Updates }

// hasOwnKeys reports whether a record can change only the results of its own key at a node. A
// processor may use the row of any key for any result.
func hasOwnKeys(n *graph.Node) bool { return n.Keys != graph.OtherKeys && !n.IsProcessor }

// endsInSlots reports whether records that pass some nodes may leave them as slots of a ranking.
func (f *flow) endsInSlots(through nodes) bool {
	return through.has(func(n *graph.Node) bool {
		return n.Keys == graph.SlotKeys &&
			!through.has(func(m *graph.Node) bool { return m.Keys == graph.ListKeys && f.upstream(m)[n] })
	})
}

// hasLooseSlots reports whether some nodes get the slots of a stream's ranking. Which slot a value
// has depends on the order of the records. The slots of a table's ranking are its ranks.
func (f *flow) hasLooseSlots(ends ...*graph.Node) bool {
	isRanking := func(n *graph.Node) bool { return n.Keys == graph.SlotKeys }
	path := f.Upstream(isRanking, ends...)
	i := slices.IndexFunc(path, isRanking)
	if i < 0 || slices.ContainsFunc(path, func(n *graph.Node) bool {
		return n != path[i] && (n.Keys != graph.SameKeys || n.IsProcessor || len(f.Before[n]) != 1)
	}) {
		return false
	}
	isOwn := func(n *graph.Node) bool { return slices.Contains(path[i].Together, n.WrittenStore) }
	operator := f.Upstream(func(n *graph.Node) bool { return !isOwn(n) }, path[i]) // with its input
	return !slices.ContainsFunc(operator, func(n *graph.Node) bool {
		return !isOwn(n) && n.Sends != graph.Events && !isFinal(n) && !n.StreamsUpdates()
	})
}

// followsOthers reports whether records that do not reach a processor, or that reach it in an open
// order, move its clock.
func (f *flow) followsOthers(n *graph.Node) bool {
	return n.IsProcessor && (len(f.Sub[n].Inputs) > 1 || f.isRacy(f.upstream(n)))
}

func (f *facts) readsGlobal(n *graph.Node, topic string) bool {
	return slices.ContainsFunc(f.graph.Globals, func(g *graph.GlobalTable) bool {
		return g.Topic == topic && slices.Contains(n.Globals, g.Store.Name)
	})
}
