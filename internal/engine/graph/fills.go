package graph

import "slices"

// ListDownstream sets Output.Fills, Output.Clocks and Output.IsSorting.
func (g *Graph) ListDownstream() {
	fills, clocks := make(map[string][]string), make(map[string][]string)
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			if in.Repartition {
				fills[in.Full("")], clocks[in.Full("")] = s.fedBy(in), s.clocksFedBy(in)
			}
		}
	}
	changesKeys := func(n *Node) bool { return n.Keys != SameKeys }
	for _, s := range g.Subs {
		for _, o := range s.Outputs {
			if !o.Repartition {
				continue
			}
			o.Fills = fills[o.Full("")]
			o.IsSorting = s.Inputs[0].SortedBy != nil // its sub-topology has no other input or output
			if !slices.ContainsFunc(o.Node.Upstream(), changesKeys) {
				o.Clocks = clocks[o.Full("")]
			}
		}
	}
}

func (s *Sub) fedBy(in *Input) (names []string) {
	for _, slot := range in.Stores {
		if d := s.Stores[slot]; !d.Layout.HasContributions { // the input may never have fed it, and need not have
			names = append(names, d.Full())
		}
	}
	for _, i := range in.Outputs {
		if o := s.Outputs[i]; o.Repartition {
			names = append(names, o.Full(""))
		}
	}
	return names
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
