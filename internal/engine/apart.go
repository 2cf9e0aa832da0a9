package engine

import "slices"

// isApart reports whether the results of a node meet nothing else that follows from the same input
// record: in no node, store or topic. Only then can the rest of the record go ahead of them without
// changing a result.
func (s *Sub) isApart(n *Node) bool {
	for _, in := range s.Inputs {
		reached := s.downstream(in.Node)
		if !reached[n] {
			continue
		}
		for other := range reached {
			if !n.GetsUpdates && slices.ContainsFunc(n.Lookups, other.writes) {
				return false
			}
			// Each branch counts alone: the updates of windows do not wait for their final results.
			if slices.Contains(other.Parents, n) && !s.isClosed(n, other, reached) {
				return false
			}
		}
	}
	return true
}

// isClosed reports whether the branch from n to its child first has nothing in common with the
// other nodes in reached.
func (s *Sub) isClosed(n, first *Node, reached map[*Node]bool) bool {
	branch := s.downstream(first)
	for outside := range reached {
		if branch[outside] {
			continue
		}
		for inside := range branch {
			isFed := slices.Contains(inside.Parents, outside) && (inside != first || outside != n)
			if isFed || inside.dependsOn(outside) || outside.dependsOn(inside) {
				return false
			}
		}
	}
	for _, a := range s.Outputs {
		for _, b := range s.Outputs {
			if branch[a.Node] && reached[b.Node] && !branch[b.Node] && (a.Topic == b.Topic || a.Dynamic || b.Dynamic) {
				return false
			}
		}
	}
	return true
}

// downstream returns n and all nodes downstream of it. Nodes are declared after their parents.
func (s *Sub) downstream(n *Node) map[*Node]bool {
	all := make(map[*Node]bool)
	for _, x := range s.Nodes {
		if x == n || slices.ContainsFunc(x.Parents, func(parent *Node) bool { return all[parent] }) {
			all[x] = true
		}
	}
	return all
}

// isShared reports whether a processor may open the store to which an operator's time belongs.
func (t *Task) isShared(o *OperatorTime) bool {
	p, _ := t.owner(o.name)
	return p != nil && slices.ContainsFunc(t.Sub.Nodes, func(n *Node) bool { return slices.Contains(n.Stores, p.store) })
}

func (n *Node) writes(store string) bool {
	return n.WrittenStore == store || slices.Contains(n.Stores, store)
}

// dependsOn reports whether n opens or reads a store that another node writes.
func (n *Node) dependsOn(other *Node) bool {
	return slices.ContainsFunc(n.Stores, other.writes) || slices.ContainsFunc(n.Lookups, other.writes)
}
