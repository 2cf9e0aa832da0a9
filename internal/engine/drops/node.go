package drops

import "github.com/kolkstreams/kolk/internal/engine/graph"

// Node counts the records of one node. They say how large a share the node drops, and whether any
// record has passed between two failures. Operators keep pointers to the counts and add to them.
type Node struct {
	owner    *Counters
	decl     *graph.Node // nil for what happens outside of all nodes
	counters []*Counter

	records      int64
	isCounted    bool // something counts the records
	countsItself bool // the operator does
	successes    int64
	hasSuccesses bool
	overtaken    int64
	deadLetters  int64
}

// Node returns the counts of a node.
func (s *Counters) Node(n *graph.Node) *Node {
	if s.nodes[n] == nil {
		s.nodes[n] = &Node{owner: s, decl: n}
	}
	return s.nodes[n]
}

// RecordsIn returns the count of the records that the operator takes in. Whoever calls the operator
// must add to it. RecordsIn returns nil if the operator counts its records itself, so call it after
// the operator was built.
func (n *Node) RecordsIn() *int64 {
	if n.countsItself {
		return nil
	}
	n.isCounted = true
	return &n.records
}

// OwnRecordsIn returns that count to an operator that counts its records itself. This saves the
// additional function call that counting in the caller needs.
func (n *Node) OwnRecordsIn() *int64 {
	n.isCounted, n.countsItself = true, true
	return &n.records
}

// Successes returns the count of the successful calls of the node's function. An operator needs it
// if it takes records in without calling its function at once. These records would otherwise seem
// to have passed, and break a streak of failures.
func (n *Node) Successes() *int64 {
	n.hasSuccesses = true
	return &n.successes
}

// Overtaken returns the count that rises when a record meets, at the node, what a later event of
// its key has done there. Only the rise during a record that is out of order means anything.
func (n *Node) Overtaken() *int64 { return &n.overtaken }

// Taken returns how many records the node has taken in. A node that nothing counts has taken in
// what its parents have. For a source, the queues of its inputs know the number.
func (n *Node) Taken() (sum int64) {
	if n.isCounted {
		return n.records
	}
	s := n.owner
	for i, in := range s.config.Sub.Inputs {
		if in.Node == n.decl {
			sum += s.config.Queues.TakenFrom(i)
		}
	}
	for _, p := range n.decl.Parents {
		sum += s.Node(p).Taken()
	}
	return sum
}

// Stats are the counts of a node for a report.
type Stats struct {
	IsCounted   bool             // the node has a count of its own for Node.Taken
	Dropped     map[string]int64 // by reason; nil if it has dropped nothing
	DeadLetters int64
}

// Stats returns the node's counts since the task was opened.
func (n *Node) Stats() Stats {
	out := Stats{IsCounted: n.isCounted, DeadLetters: n.deadLetters}
	for _, c := range n.counters {
		if c.drops == 0 {
			continue
		}
		if out.Dropped == nil {
			out.Dropped = make(map[string]int64)
		}
		out.Dropped[c.reason] = c.drops
	}
	return out
}
