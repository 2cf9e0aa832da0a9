package graph

import "slices"

// ListClocks sets Output.Clocks.
func (g *Graph) ListClocks() {
	byTopic := make(map[string][]string)
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			if in.Repartition {
				byTopic[in.Full("")] = s.clocksFedBy(in)
			}
		}
	}
	changesKeys := func(n *Node) bool { return n.Keys != SameKeys }
	for _, s := range g.Subs {
		for _, o := range s.Outputs {
			if o.Repartition && !slices.ContainsFunc(o.Node.Upstream(), changesKeys) {
				o.Clocks = byTopic[o.Full("")]
			}
		}
	}
}

func (s *Sub) clocksFedBy(in *Input) (names []string) {
	for _, n := range s.Nodes {
		if n.IsProcessor && slices.Contains(n.Upstream(), in.Node) {
			names = append(names, "/"+n.Name)
		}
	}
	for _, slot := range in.Stores {
		if d := s.Stores[slot]; d.TTL > 0 {
			names = append(names, d.Name)
		}
	}
	return names
}
