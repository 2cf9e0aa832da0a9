package backfill

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// scope is the part of a topology that a backfill concerns.
type scope struct {
	*graph.Flow // of records and lookups
	records     *graph.Flow
	// writers write the replaced stores. upstream and downstream include them.
	writers, upstream, downstream []*graph.Node
	// stores are the tables upstream, which must have the recomputed rows, and the replaced stores.
	stores []*store
}

// store is a store with its operator.
type store struct {
	*state.Decl
	sub        *graph.Sub
	nodes      []*graph.Node
	isReplaced bool
}

const useDualRun = "rebuild all state with `dualrun start --from earliest`"

func newScope(g *graph.Graph, names []string) (*scope, error) {
	const records = graph.Parents | graph.Repartitions
	s := &scope{Flow: graph.NewFlow(records|graph.SharedStores, g.Subs...), records: graph.NewFlow(records, g.Subs...)}
	var named []*graph.Node
	for _, name := range names {
		nodes := s.operatorOf(name)
		if len(nodes) == 0 {
			return nil, savepoint.Refuse("no task writes a store %q; `describe` lists the stores", name)
		}
		named = append(named, nodes...)
	}
	s.downstream = graph.Walk(func(n *graph.Node) []*graph.Node {
		return slices.Concat(s.After[n], s.operatorOf(n.WrittenStore))
	}, named...)
	s.writers = filter(s.downstream, func(n *graph.Node) bool { return n.WrittenStore != "" })
	err := s.extendUpstream(g, s.writers)
	return s, cmp.Or(err, s.checkStores(), s.checkSinks(g))
}

// extendUpstream makes the scope cover all that the results of some nodes depend on.
func (s *scope) extendUpstream(g *graph.Graph, ends []*graph.Node) error {
	s.upstream = s.Upstream(nil, ends...)
	s.findStores(g, ends)
	return s.checkOperators()
}

func filter[T any](all []T, keeps func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keeps(x) })
}

// operatorOf returns the nodes that write a store, or another store of its operator.
func (s *scope) operatorOf(store string) []*graph.Node {
	return filter(s.Nodes, func(n *graph.Node) bool {
		return n.WrittenStore != "" && slices.Contains(n.Together, store) || slices.Contains(s.Writers[store], n)
	})
}

func overlap(a, b []*graph.Node) bool {
	return slices.ContainsFunc(a, func(n *graph.Node) bool { return slices.Contains(b, n) })
}

func sendsUpdates(n *graph.Node) bool { return n.Sends == graph.Updates }

func (s *scope) findStores(g *graph.Graph, ends []*graph.Node) {
	// A table in which a stream only looks up rows takes nothing back later, so it may differ.
	feeding := graph.Walk(func(n *graph.Node) []*graph.Node {
		if n.LooksUpRows {
			return s.records.Before[n]
		}
		return s.Before[n]
	}, ends...)
	s.stores = nil
	for _, sub := range g.UpstreamFirst() {
		for _, d := range sub.Stores {
			x := &store{Decl: d, sub: sub, nodes: s.operatorOf(d.Name)}
			x.isReplaced = overlap(x.nodes, s.writers)
			isTable := slices.ContainsFunc(x.nodes, sendsUpdates) && !d.Layout.IsInternal
			isCompared := isTable && d.Source == "" && d.Layout.Form != state.ByVersion && overlap(x.nodes, feeding)
			if x.isReplaced || isCompared {
				s.stores = append(s.stores, x)
			}
		}
	}
}

func (s *scope) replaced() []*store {
	return filter(s.stores, func(x *store) bool { return x.isReplaced })
}

func (s *scope) checkOperators() error {
	for _, n := range slices.Concat(s.downstream, s.upstream) {
		var why string
		switch in := s.Input[n]; {
		case n.IsProcessor:
			why = "is a processor, whose timers cannot be repeated"
		case n.Holds == graph.UntilAnswer:
			why = "calls a service, whose past responses are not known"
		case n.Order == graph.ClockOrder:
			why = "buffers records, and timing decides which"
		case n.Foreign != nil && slices.Contains(s.downstream, n):
			why = "is part of a foreign-key join"
		case in != nil && (in.Pattern != nil || in.IsMatch()):
			why = "reads a pattern, whose past topics are not known"
		default:
			continue
		}
		return savepoint.Refuse("operator %q %s; %s", n.Label(), why, useDualRun)
	}
	return nil
}

func (s *scope) checkStores() error {
	for _, x := range s.replaced() {
		switch {
		case x.Source != "":
			return savepoint.Refuse("store %q is restored from topic %s; backfill the stores downstream", x.Name, x.Source)
		case x.Layout.Form == state.ByVersion:
			return savepoint.Refuse("store %q is versioned; %s", x.Name, useDualRun)
		case !slices.ContainsFunc(x.nodes, sendsUpdates):
			return savepoint.Refuse("store %q is no aggregate, table or ranking; %s", x.Name, useDualRun)
		}
	}
	return nil
}

// sinks returns those downstream that write users' topics.
func (s *scope) sinks() []*graph.Node {
	return filter(s.downstream, func(n *graph.Node) bool { return s.Output[n] != nil && !s.Output[n].Repartition })
}

func (s *scope) checkSinks(g *graph.Graph) error {
	inputs, _ := g.UserTopics()
	for _, n := range s.sinks() {
		out := s.Output[n]
		isRead := slices.Contains(slices.Concat(inputs, g.InputTopics(""), g.Between()), out.Name)
		if isRead && !out.Dynamic {
			return savepoint.Refuse("the results go to topic %s, which the topology reads again; %s", out.Name, useDualRun)
		}
	}
	return nil
}

// shareKeys reports whether two operators get their keys from the same node.
func (s *scope) shareKeys(a, b []*graph.Node) bool {
	setsKeys := func(n *graph.Node) bool { return n.Keys == graph.OtherKeys }
	return overlap(s.Upstream(setsKeys, a...), s.Upstream(setsKeys, b...))
}
