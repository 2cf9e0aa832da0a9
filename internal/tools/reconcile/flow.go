package reconcile

import (
	"maps"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

type nodes map[*graph.Node]bool

// flow says where the records of each node come from, through repartition topics and stores.
type flow struct {
	all     []*graph.Node
	sub     map[*graph.Node]*graph.Sub
	input   map[*graph.Node]*graph.Input  // of sources
	senders map[*graph.Node][]*graph.Node // parents, or the sinks of a repartition topic
	writers map[string][]*graph.Node      // by store
	known   map[*graph.Node]nodes
}

func newFlow(g *graph.Graph) *flow {
	f := &flow{sub: map[*graph.Node]*graph.Sub{}, input: map[*graph.Node]*graph.Input{},
		senders: map[*graph.Node][]*graph.Node{}, writers: map[string][]*graph.Node{}, known: map[*graph.Node]nodes{}}
	sinks := make(map[graph.Topic][]*graph.Node)
	for _, s := range g.Subs {
		for _, n := range s.Nodes {
			f.all, f.sub[n], f.senders[n] = append(f.all, n), s, n.Parents
			for _, d := range s.Stores {
				if d.Name == n.WrittenStore || slices.Contains(n.Stores, d.Name) {
					f.writers[d.Name] = append(f.writers[d.Name], n)
				}
			}
		}
		for _, out := range s.Outputs {
			sinks[out.Topic] = append(sinks[out.Topic], out.Node)
		}
	}
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			if f.input[in.Node] = in; in.Repartition {
				f.senders[in.Node] = sinks[in.Topic]
			}
		}
	}
	return f
}

// upstream returns some nodes, and all that their results depend on.
func (f *flow) upstream(of ...*graph.Node) nodes {
	if len(of) == 1 && f.known[of[0]] != nil {
		return f.known[of[0]]
	}
	found := make(nodes)
	for left := slices.Clone(of); len(left) > 0; left = left[1:] {
		if n := left[0]; !found[n] {
			found[n], left = true, append(left, f.senders[n]...)
			for _, store := range slices.Concat(n.Lookups, n.Stores, []string{n.WrittenStore}) {
				left = append(left, f.writers[store]...)
			}
		}
	}
	if len(of) == 1 {
		f.known[of[0]] = found
	}
	return found
}

func (set nodes) has(f func(*graph.Node) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(set)), f)
}

// isRacy reports whether the log leaves open in which order records reach some nodes.
func (f *flow) isRacy(upstream nodes) bool {
	sources := 0
	for n := range upstream {
		if in := f.input[n]; in != nil {
			if sources++; in.IsMatch() {
				return true
			}
		}
	}
	return sources > 1
}

// isLoop reports whether a source gets records from its own sub-topology. No watermark covers them.
func (f *flow) isLoop(n *graph.Node) bool {
	return f.input[n] != nil && f.upstream(f.senders[n]...).has(func(m *graph.Node) bool { return f.sub[m] == f.sub[n] })
}

// keepsKeys reports whether the records of a node keep their keys on the way through some nodes.
func (f *flow) keepsKeys(from *graph.Node, through nodes) bool {
	return !through.has(func(n *graph.Node) bool {
		return n != from && f.upstream(n)[from] && (changesKeys(n) || f.sub[n] != f.sub[from])
	})
}

// tableOf returns the nodes of the table with which a node joins a stream.
func (f *flow) tableOf(n *graph.Node) nodes {
	var writers []*graph.Node
	if joinsTable(n) {
		for _, store := range n.Lookups {
			writers = append(writers, f.writers[store]...)
		}
	}
	return f.upstream(writers...)
}

func (f *flow) named(name string) *graph.Node {
	if i := slices.IndexFunc(f.all, func(n *graph.Node) bool { return n.Name == name }); i >= 0 {
		return f.all[i]
	}
	return nil
}

func is(n *graph.Node, operators ...string) bool {
	return slices.Contains(operators, strings.TrimSuffix(n.Operator, "-"))
}

func isFinal(n *graph.Node) bool      { return n.Operator == graph.FinalOperator }
func isProcessor(n *graph.Node) bool  { return n.Operator == graph.ProcessorOperator }
func isOnCommit(n *graph.Node) bool   { return is(n, "KTABLE-ONCOMMIT") }
func joinsTable(n *graph.Node) bool   { return is(n, "KSTREAM-JOIN", "KSTREAM-LEFTJOIN") }
func sendsUpdates(n *graph.Node) bool { return is(n, "KTABLE-TOSTREAM", "KTABLE-SELECT") }

func changesKeys(n *graph.Node) bool {
	return isProcessor(n) || is(n, "KSTREAM-MAP", "KSTREAM-FLATMAP", "KSTREAM-KEY-SELECT", "KTABLE-SELECT")
}
