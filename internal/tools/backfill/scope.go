package backfill

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// scope is the part of a topology that a backfill concerns.
type scope struct {
	*graph.Flow // of records and lookups
	records     *graph.Flow
	replaces    *repair.Scope
	// writers write the replaced stores. upstream and downstream include them.
	writers, upstream, downstream []*graph.Node
	// stores are the replaced ones, and those upstream that must have the recomputed rows: the tables,
	// the stores of processors, and those that hold records.
	stores []*store
	// isWhole is set for Options.All. All stores with a changelog are replaced then.
	isWhole bool
}

// store is a store with its operator.
type store struct {
	*state.Decl
	sub           *graph.Sub
	nodes         []*graph.Node
	isReplaced    bool
	isOfProcessor bool // only processors write it
	isLookedUp    bool // it reaches the scope only through lookups
}

// newScope returns the scope of some stores, or without any the whole topology.
func newScope(g *graph.Graph, names []string) (*scope, error) {
	replaces := repair.NewScope(g, names...)
	if len(names) == 0 {
		replaces = repair.WholeScope(g)
	}
	for _, name := range names {
		if len(replaces.OperatorOf(name)) == 0 {
			return nil, savepoint.Refuse("no task writes a store %q; `describe` lists the stores", name)
		}
	}
	s := &scope{Flow: replaces.Flow, records: graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...),
		replaces: replaces, writers: replaces.Writers(), downstream: replaces.Downstream, isWhole: len(names) == 0}
	s.extendUpstream(g, s.writers)
	return s, nil
}

// extendUpstream makes the scope cover all that the results of some nodes depend on.
func (s *scope) extendUpstream(g *graph.Graph, ends []*graph.Node) {
	if s.isWhole {
		ends = s.Nodes
	}
	s.upstream = s.Upstream(nil, ends...)
	s.findStores(g, ends)
}

func filter[T any](all []T, keeps func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keeps(x) })
}

func overlap(a, b []*graph.Node) bool {
	return slices.ContainsFunc(a, func(n *graph.Node) bool { return slices.Contains(b, n) })
}

func (s *scope) findStores(g *graph.Graph, ends []*graph.Node) {
	feeding := graph.Walk(func(n *graph.Node) []*graph.Node {
		if n.LooksUpRows {
			return s.records.Before[n]
		}
		return s.Before[n]
	}, ends...)
	s.stores = nil
	for _, sub := range g.UpstreamFirst() {
		for _, d := range sub.Stores {
			x := &store{Decl: d, sub: sub, nodes: s.replaces.OperatorOf(d.Name)}
			x.isReplaced = overlap(x.nodes, s.writers)
			x.isLookedUp = !overlap(x.nodes, feeding)
			isTable := slices.ContainsFunc(x.nodes, (*graph.Node).SendsUpdates) && !d.Layout.IsInternal
			x.isOfProcessor = !slices.ContainsFunc(x.nodes, func(n *graph.Node) bool { return !n.IsProcessor })
			hasPlainLog := d.Source == "" && d.Layout.Form != state.ByVersion
			isCompared := (isTable || x.isOfProcessor || x.holdsRecords()) && hasPlainLog && overlap(x.nodes, s.upstream)
			if s.isWhole {
				x.isReplaced = d.Source == "" && !d.Layout.HasContributions
			}
			if x.isReplaced || isCompared {
				s.stores = append(s.stores, x)
			}
		}
	}
}

func (s *scope) replaced() []*store {
	return filter(s.stores, func(x *store) bool { return x.isReplaced })
}

// hasLastRecords reports whether each row of a table depends only on the last record of its key
// that reaches it.
func (s *scope) hasLastRecords(table *store) bool {
	return !slices.ContainsFunc(s.Upstream(nil, table.nodes...), func(n *graph.Node) bool {
		hasHistory := n.WrittenStore != "" && !n.ReplacesRows || n.IsProcessor || n.LooksUpRows
		return hasHistory || n.Keys == graph.OtherKeys || len(n.Parents) > 1
	})
}

// shareKeys reports whether two operators get their keys from the same node.
func (s *scope) shareKeys(a, b []*graph.Node) bool {
	setsKeys := func(n *graph.Node) bool { return n.Keys == graph.OtherKeys }
	return overlap(s.Upstream(setsKeys, a...), s.Upstream(setsKeys, b...))
}
