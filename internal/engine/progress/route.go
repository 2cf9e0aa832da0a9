package progress

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Route is the way that the effects of records take to a store.
type Route struct {
	// Hops has each hop after those that write its topic. One may occur twice.
	Hops []*Hop

	graph *graph.Graph
	app   string
}

// Hop is an input whose records can change the store.
type Hop struct {
	Topic   string       // of the anchor, for a pattern
	Sub     *graph.Sub   // nil for the global table that has the store
	Writers []*graph.Sub // of the topic
	Next    []string     // the topics of the route that its records reach
	IsLast  bool         // its records also reach the store without another topic

	refusal error
}

// NewRoute returns the route to a store.
func NewRoute(g *graph.Graph, app, store string) *Route {
	r := &Route{graph: g, app: app}
	var subs []*graph.Sub
	for _, s := range g.Subs {
		subs = append(subs, s.Declared())
	}
	f := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads|graph.Choices, subs...)
	for _, n := range f.Nodes {
		if back := n.Returns; back != nil { // see roundTrips
			f.Before[n] = slices.DeleteFunc(f.Before[n], func(m *graph.Node) bool { return m == back })
			f.After[back] = slices.DeleteFunc(f.After[back], func(m *graph.Node) bool { return m == n })
		}
	}
	var global *Hop
	if i := slices.IndexFunc(g.Globals, func(t *graph.GlobalTable) bool { return t.Store.Name == store }); i >= 0 {
		global = &Hop{Topic: g.Globals[i].Topic, IsLast: true}
	}
	ends := slices.Clone(f.Writers[store])
	for _, s := range subs {
		hasStore := slices.ContainsFunc(s.Stores, func(d *state.Decl) bool { return d.Name == store })
		for _, n := range s.Nodes {
			if hasStore && slices.Contains(n.Together, store) && n.Holds != graph.UntilEventTime {
				ends = append(ends, n)
			}
		}
		for _, out := range s.Outputs {
			if global != nil && out.Full(app) == global.Topic {
				ends, global.Writers = append(ends, out.Node), append(global.Writers, s)
			}
		}
	}
	r.addHops(f, ends, global)
	return r
}

// addHops adds the inputs before some nodes, which write the store or the topic of global.
func (r *Route) addHops(f *graph.Flow, ends []*graph.Node, global *Hop) {
	way := f.Upstream(nil, ends...)
	onWay := func(all []*graph.Node) []*graph.Node {
		return slices.DeleteFunc(all, func(n *graph.Node) bool { return !slices.Contains(way, n) })
	}
	sources := slices.DeleteFunc(slices.Clone(way), func(n *graph.Node) bool { return f.Input[n] == nil })
	slices.SortStableFunc(sources, func(a, b *graph.Node) int { return len(f.Upstream(nil, a)) - len(f.Upstream(nil, b)) })
	hops := make(map[*graph.Node]*Hop)
	for _, source := range sources {
		h := &Hop{Topic: f.Input[source].Full(r.app), Sub: f.Sub[source]}
		hops[source], r.Hops = h, append(r.Hops, h)
		for _, sink := range f.Before[source] {
			h.Writers = append(h.Writers, f.Sub[sink])
		}
		for _, n := range onWay(f.Downstream(nil, source)) {
			h.refusal = cmp.Or(h.refusal, r.refusalAt(f, n))
		}
		isNext := func(n *graph.Node) bool { return n != source && f.Input[n] != nil }
		reached := onWay(f.Downstream(isNext, source))
		for _, n := range reached {
			switch {
			case isNext(n):
				h.Next = append(h.Next, f.Input[n].Full(r.app))
			case !slices.Contains(ends, n):
			case global != nil:
				h.Next = append(h.Next, global.Topic)
			default:
				h.IsLast = true
			}
		}
		r.roundTrips(f, h, reached, hops)
	}
	if global != nil {
		r.Hops = append(r.Hops, global)
	}
}

// roundTrips goes round once more for each node of a hop that may send a record back. If it sends
// the answer back too, a later record has replaced the row.
func (r *Route) roundTrips(f *graph.Flow, h *Hop, reached []*graph.Node, hops map[*graph.Node]*Hop) {
	for _, sink := range h.Sub.Nodes {
		for _, source := range f.After[sink] {
			if back := hops[source]; back != nil && slices.Contains(reached, sink.Returns) {
				again := *h
				h.Next, r.Hops = append(slices.Clip(h.Next), back.Topic), append(r.Hops, back, &again)
			}
		}
	}
}

func (r *Route) refusalAt(f *graph.Flow, n *graph.Node) error {
	if n.Holds == graph.UntilEventTime {
		return fmt.Errorf("operator %q (%s) holds its records until event time moves on; "+
			"read a store before that operator, or read without the token", n.Name, n.Place)
	}
	if in := f.Input[n]; in != nil && !in.Repartition && slices.Contains(f.Downstream(nil, f.After[n]...), n) {
		return fmt.Errorf("its records can go round through topic %s without end; "+
			"give each round a topic of its own, or read without the token", in.Full(r.app))
	}
	return nil
}

// Entry returns the Hop.Topic at which the records of a topic enter, or why no query can wait for
// them. Records that cannot change the store have no hop.
func (r *Route) Entry(topic string) (entry string, err error) {
	if !r.graph.Takes(r.app, topic) {
		return "", fmt.Errorf("%w: topic %s is no input of application %s; use a token of that application",
			state.ErrToken, topic, r.app)
	}
	entry = topic
	if anchors := r.graph.Matching(r.app, topic); len(anchors) > 0 {
		entry = anchors[0].Full(r.app)
	}
	for _, h := range r.Hops {
		if h.Topic == entry && h.refusal != nil {
			return "", fmt.Errorf("%w: it cannot wait for topic %s: %w", state.ErrQuestion, topic, h.refusal)
		}
	}
	return entry, nil
}
