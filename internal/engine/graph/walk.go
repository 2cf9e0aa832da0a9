package graph

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// Walk returns the elements of from and all to which next leads, each once, the nearest first. It
// is the one walk of the graph, over nodes or over sub-topologies. Both may form cycles.
func Walk[T comparable](next func(T) []T, from ...T) (all []T) {
	seen := make(map[T]bool)
	for left := slices.Clone(from); len(left) > 0; left = left[1:] {
		if x := left[0]; !seen[x] {
			seen[x], all, left = true, append(all, x), append(left, next(x)...)
		}
	}
	return all
}

// Upstream returns the nodes of its sub-topology whose records reach n. n may be nil.
func (n *Node) Upstream() []*Node {
	if n == nil {
		return nil
	}
	return Walk(func(n *Node) []*Node { return n.Parents }, n.Parents...)
}

// Edges says what leads from one node to another.
type Edges uint8

// The edges of a Flow.
const (
	Parents      Edges = 1 << iota // from a node to its children
	Repartitions                   // from a sink to the source of its repartition topic
	Links                          // the same for a user's topic that has a watermark
	Rereads                        // the same for any topic of the user
	Choices                        // with Rereads: also from a sink whose records choose, by its own topic
	SharedStores                   // from the nodes that write a store to all that use it
)

// leadThrough reports whether the edges lead from the sink of an output to the source of an input.
func (e Edges) leadThrough(out *Output, in *Input) bool {
	switch {
	case out.Topic != in.Topic || out.Dynamic && e&Choices == 0:
		return false
	case in.Repartition:
		return e&Repartitions != 0
	}
	return e&Rereads != 0 || in.Linked && e&Links != 0
}

// Flow is some sub-topologies as nodes and edges.
type Flow struct {
	Nodes         []*Node
	Before, After map[*Node][]*Node // the neighbours along the edges
	Sub           map[*Node]*Sub
	Input         map[*Node]*Input   // of sources
	Output        map[*Node]*Output  // of sinks
	Writers       map[string][]*Node // by store
}

// NewFlow returns the flow with some kinds of edges.
func NewFlow(edges Edges, subs ...*Sub) *Flow {
	f := &Flow{Before: map[*Node][]*Node{}, After: map[*Node][]*Node{}, Sub: map[*Node]*Sub{},
		Input: map[*Node]*Input{}, Output: map[*Node]*Output{}, Writers: map[string][]*Node{}}
	var outputs []*Output
	for _, s := range subs {
		for _, n := range s.Nodes {
			f.Nodes, f.Sub[n] = append(f.Nodes, n), s
			for _, d := range s.Stores {
				if n.writes(d.Name) {
					f.Writers[d.Name] = append(f.Writers[d.Name], n)
				}
			}
		}
		for _, in := range s.Inputs {
			f.Input[in.Node] = in
		}
		for _, out := range s.Outputs {
			f.Output[out.Node], outputs = out, append(outputs, out)
		}
	}
	for _, n := range f.Nodes {
		if edges&Parents != 0 {
			f.connect(n, n.Parents...)
		}
		for _, out := range outputs {
			if in := f.Input[n]; in != nil && edges.leadThrough(out, in) {
				f.connect(n, out.Node)
			}
		}
		if edges&SharedStores != 0 {
			f.connect(n, n.Buffers...)
			for _, store := range slices.Concat(n.Lookups, n.Stores, []string{n.WrittenStore}) {
				f.connect(n, f.Writers[store]...)
			}
		}
	}
	return f
}

func (f *Flow) connect(to *Node, from ...*Node) {
	for _, n := range from {
		f.Before[to], f.After[n] = append(f.Before[to], n), append(f.After[n], to)
	}
}

// Upstream returns some nodes and all before them, up to and with those for which stops returns
// true. stops may be nil.
func (f *Flow) Upstream(stops func(*Node) bool, from ...*Node) []*Node {
	return along(f.Before, stops, from)
}

// Downstream is Upstream in the other direction.
func (f *Flow) Downstream(stops func(*Node) bool, from ...*Node) []*Node {
	return along(f.After, stops, from)
}

func along(edges map[*Node][]*Node, stops func(*Node) bool, from []*Node) []*Node {
	return Walk(func(n *Node) []*Node {
		if stops != nil && stops(n) {
			return nil
		}
		return edges[n]
	}, from...)
}

// StoreOf returns the first store that a node writes, or an empty declaration.
func (f *Flow) StoreOf(n *Node) *state.Decl {
	for _, d := range f.Sub[n].Stores {
		if d.Name == n.WrittenStore {
			return d
		}
	}
	return new(state.Decl)
}

// TTLOf returns the TTL of a node's operator in ms, or 0. A distinct count has it on the store of
// its members.
func (f *Flow) TTLOf(n *Node) int64 {
	ttl := f.StoreOf(n).TTL
	for _, d := range f.Sub[n].Stores {
		if ttl <= 0 && n.WrittenStore != "" && slices.Contains(n.Together, d.Name) {
			ttl = d.TTL
		}
	}
	return ttl
}
