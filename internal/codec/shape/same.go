package shape

// Same reports whether two results of Of write the same JSON, except for the order of members. A
// type with its own marshaler is the same only as itself.
func Same(a, b *Type) bool {
	if !a.IsValid() || !b.IsValid() {
		return false
	}
	return sameness{a, b, make(map[[2]int]bool)}.nodes(0, 0)
}

type sameness struct {
	a, b *Type
	// seen has the pairs of nodes whose comparison has begun. That ends it for types that contain
	// themselves, and for a Key or Elem that neither node has.
	seen map[[2]int]bool
}

func (s sameness) nodes(i, j int) bool {
	if s.seen[[2]int{i, j}] {
		return true
	}
	s.seen[[2]int{i, j}] = true
	x, y := &s.a.Nodes[i], &s.b.Nodes[j]
	switch {
	case x.Kind != y.Kind, x.Size != y.Size, x.Null != y.Null, x.Quoted != y.Quoted,
		len(x.Members) != len(y.Members), (x.Elem == 0) != (y.Elem == 0):
		return false
	case x.Kind == kindCustom:
		return x.Go == y.Go
	}
	for _, m := range x.Members {
		other := y.member(m.Name)
		if other == nil || other.Optional != m.Optional || !s.nodes(m.Node, other.Node) {
			return false
		}
	}
	return s.nodes(x.Key, y.Key) && s.nodes(x.Elem, y.Elem)
}
