package progress

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Route is the way that the effects of records take to a store.
type Route struct {
	// Hops has each hop after those that write its topic.
	Hops []*Hop
	// Choosers counts the sinks whose records may choose the topic of a hop, and enter again there.
	Choosers int
	// OtherCalls names the nodes whose calls are not on the route.
	OtherCalls []string

	graph *graph.Graph
	app   string
}

// Hop is an input whose records can change the store.
type Hop struct {
	Topic   string       // of the anchor, for a pattern
	Sub     *graph.Sub   // nil for the global table that has the store
	Writers []*graph.Sub // of the topic
	Next    []string     // the topics of the route that its records reach
	Choices []string     // those that they may choose
	Asks    *Hop         // for the answers of a foreign-key join: its subscriptions
	IsLast  bool         // its records also reach the store without another topic

	refusal         error
	refusalIfChosen error // for what is on the route only if a ToEach chooses one of its topics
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
		if back := n.Returns; back != nil { // see Hop.Asks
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
	direct := f.Upstream(nil, ends...)
	choices, way := r.choices(f, direct, global)
	r.Choosers = len(choices)
	for _, n := range f.Nodes {
		if n.Holds == graph.UntilAnswer && !slices.Contains(way, n) {
			r.OtherCalls = append(r.OtherCalls, n.Name)
		}
	}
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
		if x := source.Foreign; x != nil && x.Responses == source {
			h.Asks = hops[x.Subscriptions]
		}
		for _, n := range onWay(f.Downstream(nil, source)) {
			err := r.refusalAt(f, n)
			if err != nil && !slices.Contains(direct, n) {
				err = ThroughChoice(err)
				// If the ToEach is the only way to the store, the caller must be waiting for the held
				// record. A read would then miss its write.
				hasOtherWay := slices.Contains(direct, source)
				if n.Holds == graph.UntilEventTime && hasOtherWay {
					h.refusalIfChosen = cmp.Or(h.refusalIfChosen, err)
					continue
				}
			}
			h.refusal = cmp.Or(h.refusal, err)
		}
		isNext := func(n *graph.Node) bool { return n != source && f.Input[n] != nil }
		for _, n := range onWay(f.Downstream(isNext, source)) {
			switch h.Choices = append(h.Choices, choices[n]...); {
			case isNext(n):
				h.Next = append(h.Next, f.Input[n].Full(r.app))
			case !slices.Contains(ends, n):
			case global != nil:
				h.Next = append(h.Next, global.Topic)
			default:
				h.IsLast = true
			}
		}
	}
	if global != nil {
		r.Hops = append(r.Hops, global)
	}
	for _, h := range r.Hops {
		for _, chooser := range r.Hops {
			if slices.Contains(chooser.Choices, h.Topic) {
				h.Writers = append(h.Writers, chooser.Sub)
			}
		}
	}
}

// choices returns, by sink, the topics on a way that its records may choose, and the way with these
// sinks. A record that goes back upstream is a new one, since that need have no end.
func (r *Route) choices(f *graph.Flow, way []*graph.Node, global *Hop) (map[*graph.Node][]string, []*graph.Node) {
	all, longer := make(map[*graph.Node][]string), way
	for _, sink := range f.Nodes {
		if out := f.Output[sink]; out == nil || !out.Dynamic {
			continue
		}
		before := f.Upstream(nil, sink)
		for _, n := range way {
			if in := f.Input[n]; in != nil && !in.IsInternal() && !slices.Contains(before, n) {
				all[sink] = append(all[sink], in.Full(r.app))
			}
		}
		if global != nil {
			all[sink] = append(all[sink], global.Topic)
		}
		if len(all[sink]) > 0 {
			longer = f.Upstream(nil, slices.Concat(longer, before)...)
		}
	}
	if len(longer) > len(way) {
		return r.choices(f, longer, global)
	}
	return all, way
}

// ThroughChoice adds to a refusal that it holds only for records that choose certain topics.
func ThroughChoice(refusal error) error {
	if errors.Is(refusal, errChoice) {
		return refusal
	}
	return fmt.Errorf("%w; %w", refusal, errChoice)
}

var errChoice = errors.New("this applies because a ToEach may choose an input of the store; Split and To would not")

func (r *Route) refusalAt(f *graph.Flow, n *graph.Node) error {
	if n.Holds == graph.UntilEventTime {
		return fmt.Errorf("operator %q (%s) holds its records until event time moves on, as Final and InOrder do; "+
			"read a store before that operator, or read without the token", n.Label(), n.Place)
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
		return "", fmt.Errorf("%w: topic %s is no input of application %s; use a token from its Send",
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

// RefusalIfChosen returns why no query can wait for some marks once a ToEach has written a topic of
// the route, or nil. Most such sinks only ever write outputs.
//
// A ToEach is assumed to write every input that is not upstream of it. If it is downstream of an
// operator that waits for event time, a store that the record also reaches by another path still
// accepts tokens. That ends once the ToEach has written such an input, or may have done so.
func (r *Route) RefusalIfChosen(marks []state.Mark) error {
	for _, m := range marks {
		entry, _ := r.Entry(m.Topic)
		for _, h := range r.Hops {
			if h.Topic == entry && h.refusalIfChosen != nil {
				return fmt.Errorf("%w: it cannot wait for topic %s: %w", state.ErrQuestion, m.Topic, h.refusalIfChosen)
			}
		}
	}
	return nil
}
