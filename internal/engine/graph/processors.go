package graph

import "slices"

// ListProcessors sets Output.Processors.
func (g *Graph) ListProcessors() {
	byTopic := make(map[string][]string)
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			for _, n := range s.Nodes {
				if in.Repartition && n.IsProcessor && slices.Contains(n.Upstream(), in.Node) {
					byTopic[in.Full("")] = append(byTopic[in.Full("")], n.Name)
				}
			}
		}
	}
	changesKeys := func(n *Node) bool { return n.Keys != SameKeys }
	for _, s := range g.Subs {
		for _, o := range s.Outputs {
			if o.Repartition && !slices.ContainsFunc(o.Node.Upstream(), changesKeys) {
				o.Processors = byTopic[o.Full("")]
			}
		}
	}
}
