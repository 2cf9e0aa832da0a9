package graph

// ListFills sets Output.Fills.
func (g *Graph) ListFills() {
	fills := make(map[string][]string)
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			if in.Repartition {
				fills[in.Full("")] = s.fedBy(in)
			}
		}
	}
	for _, s := range g.Subs {
		for _, o := range s.Outputs {
			if o.Repartition {
				o.Fills = fills[o.Full("")]
			}
		}
	}
}

func (s *Sub) fedBy(in *Input) (names []string) {
	for _, slot := range in.Stores {
		names = append(names, s.Stores[slot].Full())
	}
	for _, i := range in.Outputs {
		if o := s.Outputs[i]; o.Repartition {
			names = append(names, o.Full(""))
		}
	}
	return names
}
