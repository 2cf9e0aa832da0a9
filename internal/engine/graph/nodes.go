package graph

import "slices"

// IsApart reports whether the results of a node meet nothing else that follows from the same input
// record: in no node, store or topic. Only then can the rest of the record go ahead of them without
// changing a result.
func (s *Sub) IsApart(n *Node) bool {
	flow := NewFlow(Parents, s)
	for _, in := range s.Inputs {
		reached := flow.Downstream(nil, in.Node)
		if !slices.Contains(reached, n) {
			continue
		}
		for _, other := range reached {
			if !n.GetsUpdates && slices.ContainsFunc(n.Lookups, other.writes) {
				return false
			}
			// Each branch counts alone: the updates of windows do not wait for their final results.
			if slices.Contains(other.Parents, n) && !s.isClosed(n, flow.Downstream(nil, other), reached) {
				return false
			}
		}
	}
	return true
}

// isClosed reports whether a branch, which begins with a child of n, has nothing in common with the
// other nodes in reached.
func (s *Sub) isClosed(n *Node, branch, reached []*Node) bool {
	rest := slices.DeleteFunc(slices.Clone(reached), func(m *Node) bool { return slices.Contains(branch, m) })
	for _, outside := range rest {
		for i, inside := range branch {
			isFed := slices.Contains(inside.Parents, outside) && (i > 0 || outside != n)
			if isFed || inside.DependsOn(outside) || outside.DependsOn(inside) {
				return false
			}
		}
	}
	for _, a := range s.Outputs {
		for _, b := range s.Outputs {
			mayMeet := a.Topic == b.Topic || a.Dynamic || b.Dynamic
			if mayMeet && slices.Contains(branch, a.Node) && slices.Contains(rest, b.Node) {
				return false
			}
		}
	}
	return true
}

func (n *Node) writes(store string) bool {
	return n.WrittenStore == store || slices.Contains(n.Stores, store)
}

// DependsOn reports whether n uses a store that another node writes. The inputs of a cogroup write
// the same one.
func (n *Node) DependsOn(other *Node) bool {
	return slices.ContainsFunc(n.Stores, other.writes) || slices.ContainsFunc(n.Lookups, other.writes) ||
		n != other && n.WrittenStore != "" && other.writes(n.WrittenStore)
}

// KeepsState reports whether a node uses state, or writes a topic behind which the graph may.
func (s *Sub) KeepsState(n *Node) bool {
	return n.WrittenStore != "" || len(n.Lookups)+len(n.Stores) > 0 || n.IsProcessor ||
		slices.ContainsFunc(s.Outputs, func(o *Output) bool { return o.Node == n && (o.Repartition || o.Linked) })
}

// HasTimedBy reports whether the topic of a node has a function for its event times. Its tombstones
// then have only their Kafka timestamps.
func (n *Node) HasTimedBy() bool { return n.Serdes != nil && n.Serdes.TimeOf != nil }
