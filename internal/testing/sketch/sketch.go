// Package sketch makes graphs from a few words, for tests of the engine. They have no operators, so
// they compile much faster than a topology.
package sketch

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// The times of the nodes, in ms.
const (
	Grace = 10  // what Earliest takes off
	Waits = 30  // see graph.Node.Waits
	Life  = 100 // the retention or the TTL of a store
)

// Graph returns a graph with a sub-topology for each text. A text has paths, such as
// "orders > map > @regions, refunds > map". A path begins with a source, or with a node of an
// earlier path. A node is what its name says without digits:
//
//	@regions, !regions   a sink of a repartition topic, or of a user's topic
//	*orders              the source of a pattern
//	window, ttl          has a store of its name, with a retention or a TTL
//	hold, final          holds results until an event time; final has a grace
//	commit, call         holds results until a commit, or until an answer
//	timer, process       a processor; process has a store
//	regroup              see graph.Traits.Regroups
//	wait                 a join that waits for the rows of its second parent
//
// Other nodes declare nothing.
func Graph(subs ...string) *graph.Graph {
	g, words := new(graph.Graph), strings.Fields(strings.ReplaceAll(strings.Join(subs, " "), ",", ""))
	for id, text := range subs {
		s := &graph.Sub{ID: id}
		for path := range strings.SplitSeq(text, ", ") {
			var parent *graph.Node
			for name := range strings.SplitSeq(path, " > ") {
				n := Node(name, s)
				if n == nil {
					n = add(s, name, parent == nil, slices.Contains(words, "@"+name))
				}
				if parent != nil {
					n.Parents = append(n.Parents, parent)
				}
				if parent = n; n.GetsUpdates && len(n.Parents) == 2 {
					n.Rows = n.Parents[1]
				}
			}
		}
		g.Subs = append(g.Subs, s)
	}
	g.LinkTopics()
	return g
}

// Node returns the first node with a name, or nil.
func Node(name string, subs ...*graph.Sub) *graph.Node {
	for _, s := range subs {
		if i := slices.IndexFunc(s.Nodes, func(n *graph.Node) bool { return n.Name == name }); i >= 0 {
			return s.Nodes[i]
		}
	}
	return nil
}

// Kind returns the name of a node without its digits.
func Kind(n *graph.Node) string { return strings.TrimRight(n.Name, "0123456789") }

func add(s *graph.Sub, name string, isSource, isInternal bool) *graph.Node {
	n := &graph.Node{Name: name}
	s.Nodes = append(s.Nodes, n)
	switch {
	case name[0] == '*':
		s.Inputs = append(s.Inputs, &graph.Input{Node: n,
			Topic: graph.Topic{Name: name[1:], Pattern: &graph.Pattern{Partitions: 1}}})
	case isSource:
		s.Inputs = append(s.Inputs, &graph.Input{Topic: graph.Topic{Name: name, Repartition: isInternal}, Node: n})
	case name[0] == '@' || name[0] == '!':
		s.Outputs = append(s.Outputs, &graph.Output{Topic: graph.Topic{Name: name[1:], Repartition: name[0] == '@'}, Node: n})
	default:
		declare(s, n)
	}
	return n
}

func declare(s *graph.Sub, n *graph.Node) {
	switch Kind(n) {
	case "window":
		n.WrittenStore, s.Stores = n.Name, append(s.Stores, &state.Decl{Name: n.Name, Retention: Life})
	case "ttl":
		n.WrittenStore, s.Stores = n.Name, append(s.Stores, &state.Decl{Name: n.Name, TTL: Life})
	case "final":
		n.Holds, n.Earliest = graph.UntilEventTime, func(at int64) int64 { return at - Grace }
	case "hold", "wait":
		n.Holds, n.Waits, n.GetsUpdates = graph.UntilEventTime, Waits, Kind(n) == "wait"
	case "commit":
		n.Holds = graph.UntilCommit
	case "call":
		n.Holds = graph.UntilAnswer
	case "process":
		n.Stores, s.Stores = []string{n.Name}, append(s.Stores, &state.Decl{Name: n.Name})
		fallthrough
	case "timer":
		n.Holds, n.IsProcessor = graph.UntilTimers, true
	case "regroup":
		n.Regroups = true
	}
}
