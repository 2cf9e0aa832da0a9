package graph

import "slices"

// IsApart reports whether the results of a node meet nothing else that follows from the same input
// record: in no node, store or topic. Only then can the rest of the record go ahead of them without
// changing a result.
func (s *Sub) IsApart(n *Node) bool {
	for _, in := range s.Inputs {
		reached := s.Downstream(in.Node)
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
	branch := s.Downstream(first)
	for outside := range reached {
		if branch[outside] {
			continue
		}
		for inside := range branch {
			isFed := slices.Contains(inside.Parents, outside) && (inside != first || outside != n)
			if isFed || inside.DependsOn(outside) || outside.DependsOn(inside) {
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

// Downstream returns n and all nodes downstream of it. Nodes are declared after their parents.
func (s *Sub) Downstream(n *Node) map[*Node]bool {
	all := make(map[*Node]bool)
	for _, x := range s.Nodes {
		if x == n || slices.ContainsFunc(x.Parents, func(parent *Node) bool { return all[parent] }) {
			all[x] = true
		}
	}
	return all
}

func (n *Node) writes(store string) bool {
	return n.WrittenStore == store || slices.Contains(n.Stores, store)
}

// DependsOn reports whether n opens or reads a store that another node writes.
func (n *Node) DependsOn(other *Node) bool {
	return slices.ContainsFunc(n.Stores, other.writes) || slices.ContainsFunc(n.Lookups, other.writes)
}

// KeepsState reports whether a node uses state, or writes a topic behind which the graph may.
func (s *Sub) KeepsState(n *Node) bool {
	return n.WrittenStore != "" || len(n.Lookups)+len(n.Stores) > 0 || n.Operator == ProcessorOperator ||
		slices.ContainsFunc(s.Outputs, func(o *Output) bool { return o.Node == n && (o.Repartition || o.Linked) })
}

// ReachedBeside returns the nodes that records of a source reach without passing a node.
func (s *Sub) ReachedBeside(source, n *Node) map[*Node]bool {
	all := map[*Node]bool{source: true}
	for _, x := range s.Nodes {
		if x != n && slices.ContainsFunc(x.Parents, func(parent *Node) bool { return all[parent] }) {
			all[x] = true
		}
	}
	return all
}

// AddUpstream adds all nodes upstream of n to a set.
func (n *Node) AddUpstream(to map[*Node]bool) {
	if n == nil {
		return
	}
	for _, parent := range n.Parents {
		if !to[parent] {
			to[parent] = true
			parent.AddUpstream(to)
		}
	}
}

// Operators that Kafka Streams names otherwise: see Node.Operator.
const (
	AsyncOperator     = "LOOKUP-"
	FinalOperator     = "FINAL-"
	ProcessorOperator = "PROCESSOR-"
)
