package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Describe returns the description that Kafka Streams prints for a topology. So viewers made for
// Kafka Streams can draw it. A LookUpAsync whose calls block has one more line, which says why.
func (t *Topology) Describe() string {
	var b strings.Builder
	blocking := t.blocking()
	b.WriteString("Topologies:\n")
	for i, p := range t.subTopologies {
		if p.global {
			fmt.Fprintf(&b, "  Sub-topology: %d for global store (will not generate tasks)\n", i)
		} else {
			fmt.Fprintf(&b, "   Sub-topology: %d\n", i)
		}
		for _, n := range p.nodes {
			switch n.kind {
			case source:
				topics := topicName(n.readTopic())
				if n.readTopic().Pattern == nil {
					topics = "[" + topics + "]"
				}
				fmt.Fprintf(&b, "    Source: %s (topics: %s)\n", n.run.Name, topics)
			case sinkNode:
				fmt.Fprintf(&b, "    Sink: %s (topic: %s)\n", n.run.Name, n.target())
			case inner:
				fmt.Fprintf(&b, "    Processor: %s (stores: [%s])\n", n.run.Name, strings.Join(n.storeNames(), ", "))
			}
			if n.kind != sinkNode {
				fmt.Fprintf(&b, "      --> %s\n", runNames(p.children(n)))
			}
			if n.kind != source {
				fmt.Fprintf(&b, "      <-- %s\n", runNames(n.parents))
			}
			if why, ok := blocking[n.run]; ok {
				fmt.Fprintf(&b, "      (%v)\n", why)
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// blocking returns the nodes whose calls block.
func (t *Topology) blocking() map[*graph.Node]graph.Blocking {
	all := make(map[*graph.Node]graph.Blocking)
	if g := graph.GraphOf(t); g != nil {
		for _, b := range g.BlockingCalls() {
			all[b.Call] = b
		}
	}
	return all
}

// topicName returns the name of a topic without that of the application.
func topicName(t *graph.Topic) string {
	if t.Pattern != nil {
		return t.Pattern.Expr
	}
	return strings.TrimPrefix(t.Full(""), "-")
}

func (n *node) target() string {
	if n.dynamic {
		return "<chosen by record>"
	}
	return topicName(n.topic)
}

func (n *node) storeNames() (names []string) {
	for _, d := range n.stores {
		names = append(names, d.Name)
	}
	if n.run.IsProcessor {
		names = append(names, n.run.Globals...)
	}
	return names
}

func (p subTopology) children(n *node) (out []*node) {
	for _, c := range p.nodes {
		if slices.Contains(c.parents, n) {
			out = append(out, c)
		}
	}
	return out
}

func runNames(nodes []*node) string {
	if len(nodes) == 0 {
		return "none"
	}
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.run.Name
	}
	return strings.Join(names, ", ")
}

// picture has the elements of a drawing, for DOT and Mermaid.
type picture struct {
	parts  []drawnPart
	topics []drawn // outside of all sub-topologies
	arrows [][2]string
}

type drawnPart struct{ nodes, stores []drawn }

// drawn is a box in a drawing.
type drawn struct{ id, text string }

func (t *Topology) draw() picture {
	var pic picture
	topics := make(map[string]string)
	topic := func(name string) string {
		if topics[name] == "" {
			topics[name] = fmt.Sprintf("t%d", len(topics))
			pic.topics = append(pic.topics, drawn{topics[name], name})
		}
		return topics[name]
	}
	ids, stores, blocking := make(map[*node]string), make(map[string]string), t.blocking()
	for _, p := range t.subTopologies {
		var part drawnPart
		for _, d := range p.stores {
			stores[d.Name] = fmt.Sprintf("s%d", len(stores))
			part.stores = append(part.stores, drawn{stores[d.Name], d.Name})
		}
		for _, n := range p.nodes {
			ids[n] = fmt.Sprintf("n%d", n.id)
			text := n.run.Name
			if _, ok := blocking[n.run]; ok {
				text += " (blocks)"
			}
			part.nodes = append(part.nodes, drawn{ids[n], text})
			for _, parent := range n.parents {
				pic.arrows = append(pic.arrows, [2]string{ids[parent], ids[n]})
			}
			switch n.kind {
			case source:
				pic.arrows = append(pic.arrows, [2]string{topic(topicName(n.topic)), ids[n]})
			case sinkNode:
				pic.arrows = append(pic.arrows, [2]string{ids[n], topic(n.target())})
			}
			for _, d := range n.stores {
				pic.arrows = append(pic.arrows, [2]string{ids[n], stores[d.Name]})
			}
		}
		pic.parts = append(pic.parts, part)
	}
	return pic
}

// DOT returns the graph in the language of Graphviz. Topics are ellipses, stores are cylinders, and
// sub-topologies are frames.
func (t *Topology) DOT() string {
	pic := t.draw()
	var b strings.Builder
	b.WriteString("digraph topology {\n\trankdir=TB\n\tnode [shape=box]\n")
	for _, x := range pic.topics {
		fmt.Fprintf(&b, "\t%s [shape=ellipse label=%q]\n", x.id, x.text)
	}
	for i, p := range pic.parts {
		fmt.Fprintf(&b, "\tsubgraph cluster_%d {\n\t\tlabel=\"sub-topology %d\"\n", i, i)
		for _, x := range p.nodes {
			fmt.Fprintf(&b, "\t\t%s [label=%q]\n", x.id, x.text)
		}
		for _, x := range p.stores {
			fmt.Fprintf(&b, "\t\t%s [shape=cylinder label=%q]\n", x.id, x.text)
		}
		b.WriteString("\t}\n")
	}
	for _, a := range pic.arrows {
		fmt.Fprintf(&b, "\t%s -> %s\n", a[0], a[1])
	}
	b.WriteString("}\n")
	return b.String()
}

// Mermaid returns the graph as a Mermaid flow chart.
func (t *Topology) Mermaid() string {
	pic := t.draw()
	var b strings.Builder
	b.WriteString("flowchart TB\n")
	for _, x := range pic.topics {
		fmt.Fprintf(&b, "  %s([\"%s\"])\n", x.id, mermaidText(x.text))
	}
	for i, p := range pic.parts {
		fmt.Fprintf(&b, "  subgraph sub%d[\"sub-topology %d\"]\n", i, i)
		for _, x := range p.nodes {
			fmt.Fprintf(&b, "    %s[\"%s\"]\n", x.id, mermaidText(x.text))
		}
		for _, x := range p.stores {
			fmt.Fprintf(&b, "    %s[(\"%s\")]\n", x.id, mermaidText(x.text))
		}
		b.WriteString("  end\n")
	}
	for _, a := range pic.arrows {
		fmt.Fprintf(&b, "  %s --> %s\n", a[0], a[1])
	}
	return b.String()
}

// mermaidText escapes characters that Mermaid interprets.
func mermaidText(s string) string {
	return strings.NewReplacer("<", "&lt;", ">", "&gt;", `"`, "#quot;", "&", "#38;", "#", "#35;", "`", "#96;",
		"%", "#37;", "$", "#36;", "*", "#42;", `\`, "#92;", "\n", "#92;n", "\r", "#92;r").Replace(s)
}
