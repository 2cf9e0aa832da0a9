package repair

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Scope is the part of a topology that the backfill of some stores replaces.
type Scope struct {
	Flow *graph.Flow // of records and lookups
	// Downstream has the operators of the stores, and all nodes that get their results.
	Downstream []*graph.Node

	graph *graph.Graph
}

// NewScope returns the scope of some stores. It ignores a name that no task writes.
func NewScope(g *graph.Graph, stores ...string) *Scope {
	s := &Scope{Flow: graph.NewFlow(graph.Parents|graph.Repartitions|graph.SharedStores, g.Subs...), graph: g}
	var named []*graph.Node
	for _, name := range stores {
		named = append(named, s.OperatorOf(name)...)
	}
	s.Downstream = graph.Walk(func(n *graph.Node) []*graph.Node {
		return slices.Concat(s.Flow.After[n], s.OperatorOf(n.WrittenStore))
	}, named...)
	return s
}

// OperatorOf returns the nodes that write a store, or another store of its operator.
func (s *Scope) OperatorOf(store string) []*graph.Node {
	return filter(s.Flow.Nodes, func(n *graph.Node) bool {
		isTogether := n.WrittenStore != "" && slices.Contains(n.Together, store)
		return isTogether || slices.Contains(s.Flow.Writers[store], n)
	})
}

// Writers returns the nodes that write the replaced stores.
func (s *Scope) Writers() []*graph.Node {
	return filter(s.Downstream, func(n *graph.Node) bool { return n.WrittenStore != "" })
}

// Sinks returns the nodes downstream that write users' topics.
func (s *Scope) Sinks() []*graph.Node {
	return filter(s.Downstream, func(n *graph.Node) bool {
		out := s.Flow.Output[n]
		return out != nil && !out.Repartition
	})
}

// Obstacle says why the topology allows no backfill of the stores, or returns "". fed are the sinks
// that get past events too.
func (s *Scope) Obstacle(fed ...*graph.Node) string {
	ends := slices.Concat(s.Writers(), filter(s.Sinks(), getsUpdates), fed)
	return cmp.Or(s.operatorObstacle(ends), s.storeObstacle(), s.sinkObstacle())
}

func (s *Scope) operatorObstacle(ends []*graph.Node) string {
	for _, n := range slices.Concat(s.Downstream, s.Flow.Upstream(nil, ends...)) {
		in, isDownstream := s.Flow.Input[n], slices.Contains(s.Downstream, n)
		var why string
		switch {
		case n.IsProcessor && isDownstream:
			why = "is a processor, whose state and timers cannot be replaced"
		case n.IsProcessor: // it only runs again, and the command checks its timers and state
			continue
		case n.Holds == graph.UntilAnswer:
			why = callsService
		case n.Order == graph.ClockOrder:
			why = "buffers records, and timing decides which"
		case s.mayMissExpiry(n):
			why = "has a TTL, and timing decides when records from a processor reach it"
		case n.Foreign != nil && isDownstream:
			why = "is part of a foreign-key join"
		case in != nil && (in.Pattern != nil || in.IsMatch()):
			why = readsPattern
		default:
			continue
		}
		return fmt.Sprintf("operator %q %s", n.Label(), why)
	}
	return ""
}

// mayMissExpiry reports whether a node has a TTL, and gets the results of a processor through a
// repartition topic. A recomputation can then continue a row that the application has let expire.
func (s *Scope) mayMissExpiry(n *graph.Node) bool {
	isRemoteProcessor := func(m *graph.Node) bool { return m.IsProcessor && s.Flow.Sub[m] != s.Flow.Sub[n] }
	hasTTL := n.WrittenStore != "" && s.Flow.TTLOf(n) > 0
	return hasTTL && slices.ContainsFunc(s.Flow.Upstream(nil, n), isRemoteProcessor)
}

func (s *Scope) storeObstacle() string {
	writers := s.Writers()
	isWriter := func(n *graph.Node) bool { return slices.Contains(writers, n) }
	for _, sub := range s.graph.UpstreamFirst() {
		for _, d := range sub.Stores {
			nodes := s.OperatorOf(d.Name)
			switch {
			case !slices.ContainsFunc(nodes, isWriter):
			case d.Source != "":
				return fmt.Sprintf("store %q is restored from topic %s, and has no changelog to replace", d.Name, d.Source)
			case d.Layout.Form == state.ByVersion:
				return fmt.Sprintf("store %q is versioned", d.Name)
			case !slices.ContainsFunc(nodes, (*graph.Node).SendsUpdates):
				return fmt.Sprintf("store %q is no aggregate, table or ranking", d.Name)
			}
		}
	}
	return ""
}

func (s *Scope) sinkObstacle() string {
	inputs, _ := s.graph.UserTopics()
	read := slices.Concat(inputs, s.graph.InputTopics(""), s.graph.Between())
	for _, n := range s.Sinks() {
		if out := s.Flow.Output[n]; !out.Dynamic && slices.Contains(read, out.Name) {
			return fmt.Sprintf("the results go to topic %s, which the topology reads again", out.Name)
		}
	}
	return ""
}

// getsUpdates reports whether a sink writes the updates of a table, which a backfill always
// corrects.
func getsUpdates(sink *graph.Node) bool {
	return slices.ContainsFunc(sink.Parents, func(n *graph.Node) bool {
		return n.SendsUpdates() || n.Sends == graph.EachUpdate
	})
}

func isProcessor(n *graph.Node) bool { return n.IsProcessor }

func filter(all []*graph.Node, keeps func(*graph.Node) bool) []*graph.Node {
	return slices.DeleteFunc(slices.Clone(all), func(n *graph.Node) bool { return !keeps(n) })
}
