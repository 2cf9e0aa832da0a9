package overview

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/topology"
)

// described matches an operator with its stores. The graph has only the first store of each.
var described = regexp.MustCompile(`(?m)^ +Processor: (.+) \(stores: \[(.+)\]\)$`)

// drawing collects nodes and edges, each once.
type drawing struct {
	Topology
	app string
	has map[any]bool
}

// TopologyOf returns the nodes and edges of a topology.
func TopologyOf(t *topology.Topology, app string) Topology {
	g, description := graph.GraphOf(t), t.Describe()
	sum := sha256.Sum256([]byte(description + t.Fingerprint()))
	d := drawing{Topology{ID: hex.EncodeToString(sum[:4])}, app, make(map[any]bool)}
	stores := make(map[string][]string)
	for _, m := range described.FindAllStringSubmatch(description, -1) {
		stores[m[1]] = append(stores[m[1]], strings.Split(m[2], ", ")...)
	}
	for _, t := range g.Globals {
		d.edge(d.topic(graph.Topic{Name: t.Topic}), d.store(t.Store, nil))
	}
	for _, s := range g.Subs {
		for _, decl := range s.Stores {
			d.store(decl, &s.ID)
		}
		for _, in := range s.Inputs {
			d.edge(d.topic(in.Topic), d.node(in.Node, "source", s))
		}
		for _, out := range s.Outputs {
			id := d.node(out.Node, "sink", s)
			if !out.Dynamic {
				d.edge(id, d.topic(out.Topic))
			}
			// The description lists no stores of a sink.
			own := "store:" + strings.TrimSuffix(out.Name, "-repartition") + "-contributions"
			if out.Repartition && d.has[own] {
				d.edge(id, own)
			}
		}
		for _, n := range s.Nodes {
			id := d.node(n, "operator", s)
			for _, parent := range n.Parents {
				d.edge(d.node(parent, "operator", s), id)
			}
			read := slices.Concat(n.Lookups, n.Globals)
			for _, name := range read {
				d.edge("store:"+name, id)
			}
			for _, name := range stores[n.Name] {
				if !slices.Contains(read, name) {
					d.edge(id, "store:"+name)
				}
			}
		}
	}
	d.describeKeys(g)
	sorting := sortingOf(g, app)
	for i, n := range d.Nodes {
		if n.Kind == "topic" {
			d.Nodes[i].Sorts = sorting[n.Name]
		}
	}
	return d.Topology
}

// sortingOf returns Status.Sorting.
func sortingOf(g *graph.Graph, app string) map[string]string {
	all := make(map[string]string)
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			if in.Sorts != nil {
				all[in.Full(app)] = topicName(in.Sorts.Topic, app)
			}
		}
	}
	return all
}

// topicName returns the name of a topic, or the expression of a pattern.
func topicName(t graph.Topic, app string) string {
	if t.Pattern != nil {
		return t.Pattern.Expr
	}
	return t.Full(app)
}

// describeKeys sets Node.KeyedBy.
func (d *drawing) describeKeys(g *graph.Graph) {
	catalog := text.New(context.Background(), g, d.app) // only its types are used, so it binds no serde
	for _, s := range g.Subs {
		for _, decl := range s.Stores {
			n := &d.Nodes[slices.IndexFunc(d.Nodes, func(n Node) bool { return n.ID == "store:"+decl.Name })]
			store, err := catalog.Store(decl.Name)
			if err != nil || !n.Queryable {
				continue
			}
			for _, in := range s.Inputs {
				topic, _ := catalog.Topic(in.Source().Full(d.app))
				if topic.Key.Type() == store.Key.Type() {
					n.KeyedBy = append(n.KeyedBy, topic.Name)
				}
			}
		}
	}
}

func (d *drawing) add(prefix string, n Node) (id string) {
	if n.ID = prefix + n.Name; !d.has[n.ID] {
		d.has[n.ID], d.Nodes = true, append(d.Nodes, n)
	}
	return n.ID
}

func (d *drawing) edge(from, to string) {
	if e := (Edge{from, to}); !d.has[e] && from != to {
		d.has[e], d.Edges = true, append(d.Edges, e)
	}
}

func (d *drawing) node(n *graph.Node, kind string, s *graph.Sub) string {
	_, place := filepath.Split(n.Place)
	return d.add("node:", Node{Name: n.Name, Kind: kind, Sub: &s.ID, Place: place, Alias: n.Alias,
		Operator: n.Operator, Plumbing: n.IsPlumbing})
}

func (d *drawing) topic(t graph.Topic) string {
	n := Node{Name: topicName(t, d.app), Kind: "topic", Internal: t.Repartition, Pattern: t.Pattern != nil}
	if t.Repartition && t.Pattern == nil {
		n.Short = t.Name
	}
	return d.add("topic:", n)
}

func (d *drawing) store(s *state.Decl, sub *int) string {
	_, place := filepath.Split(s.Place)
	return d.add("store:", Node{Name: s.Name, Kind: "store", Sub: sub, Place: place, StoreKind: s.Kind,
		Queryable: s.Read != nil && !s.Derived, RetentionSeconds: float64(max(s.TTL, s.Retention)) / 1000})
}
