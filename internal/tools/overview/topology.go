package overview

import (
	"crypto/sha256"
	"encoding/hex"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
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
	g, text := graph.GraphOf(t), t.Describe()
	sum := sha256.Sum256([]byte(text + t.Fingerprint()))
	d := drawing{Topology{ID: hex.EncodeToString(sum[:4])}, app, make(map[any]bool)}
	stores := make(map[string][]string)
	for _, m := range described.FindAllStringSubmatch(text, -1) {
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
			if id := d.node(out.Node, "sink", s); !out.Dynamic {
				d.edge(id, d.topic(out.Topic))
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
	return d.Topology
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
	n := Node{Name: t.Full(d.app), Kind: "topic", Internal: t.Repartition}
	if t.Pattern != nil {
		n.Name, n.Pattern = t.Pattern.Expr, true
	} else if t.Repartition {
		n.Short = t.Name
	}
	return d.add("topic:", n)
}

func (d *drawing) store(s *state.Decl, sub *int) string {
	_, place := filepath.Split(s.Place)
	return d.add("store:", Node{Name: s.Name, Kind: "store", Sub: sub, Place: place, StoreKind: s.Kind,
		Queryable: s.Read != nil && !s.Derived, RetentionSeconds: float64(max(s.TTL, s.Retention)) / 1000})
}
