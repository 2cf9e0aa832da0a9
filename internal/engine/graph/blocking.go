package graph

import (
	"fmt"
	"slices"
)

// Blocking says why the calls of a node cannot run in the background: what follows from one
// input record can reach the same state through them and beside them. A task lets its calls end
// between two records if it must. But the rest of a record, timer or commit would overtake the
// calls that it has started.
type Blocking struct {
	Call *Node
	At   *Node // the first node behind Call whose state the other path reaches
}

// String says why the calls block.
func (b Blocking) String() string {
	return fmt.Sprintf("each call blocks, because records of one input reach the state of %s both through it and "+
		"beside it", b.At.Label())
}

// Blocks returns why the calls of a node block. ok is false if they do not, or if it makes none.
func (s *Sub) Blocks(call *Node) (b Blocking, ok bool) {
	if call.Holds != UntilAnswer {
		return b, false
	}
	flow, upstream := NewFlow(Parents, s), call.Upstream()
	// A record that comes alone takes only one branch of a split.
	comesAlone := !slices.ContainsFunc(upstream, (*Node).maySendSeveral)
	beside := flow.Downstream(func(n *Node) bool {
		return n == call || comesAlone && n.Splits && slices.Contains(upstream, n)
	}, upstream...)
	for _, behind := range flow.Downstream(nil, call)[1:] {
		if slices.ContainsFunc(beside, func(n *Node) bool { return n != call && flow.sharesState(n, behind) }) {
			return Blocking{call, behind}, true
		}
	}
	return b, false
}

// maySendSeveral reports whether a node may send more than one result before its task takes the
// next record.
func (n *Node) maySendSeveral() bool {
	return n.SendsSeveral || n.Holds != HoldsNothing || n.WrittenStore != "" || len(n.Parents) > 1
}

// sharesState reports whether the order in which two nodes get records can change state, or what is
// read from it. They may be the same node.
func (f *Flow) sharesState(a, b *Node) bool {
	if x, y := f.Output[a], f.Output[b]; x != nil && y != nil {
		return x.Topic == y.Topic && (x.Repartition || x.Linked || x.KeepsOrder)
	}
	return a == b && (a.WrittenStore != "" || a.IsProcessor) || a.DependsOn(b) || b.DependsOn(a)
}

// BlockingCalls returns all nodes whose calls block.
func (g *Graph) BlockingCalls() (all []Blocking) {
	for _, s := range g.Subs {
		for _, n := range s.Nodes {
			if b, ok := s.Blocks(n); ok {
				all = append(all, b)
			}
		}
	}
	return all
}

// SharedSinks returns the sinks of all topics that get records both through the calls of a node and
// beside them. isByKey is set if all their records follow from input records with the same keys,
// and wait for nothing but calls. An input record can then overtake only the calls of its own key.
// It is also set unless Output.KeepsOrder is worth the price of one call at a time.
func (s *Sub) SharedSinks(call *Node) (sinks []*Node, isByKey bool) {
	flow := NewFlow(Parents, s)
	var sources []*Node
	for _, in := range s.Inputs {
		sources = append(sources, in.Node)
	}
	behind, beside := flow.Downstream(nil, call), flow.Downstream(func(n *Node) bool { return n == call }, sources...)
	keepsOrder := false
	for _, a := range s.Outputs {
		for _, b := range s.Outputs {
			if a.Topic == b.Topic && slices.Contains(behind, a.Node) && slices.Contains(beside, b.Node) {
				sinks = append(sinks, a.Node, b.Node)
				keepsOrder = keepsOrder || a.KeepsOrder
			}
		}
	}
	before := flow.Upstream(nil, sinks...)
	changesKeys := slices.ContainsFunc(before, func(n *Node) bool { return n.Keys != SameKeys })
	sendsLater := slices.ContainsFunc(before, func(n *Node) bool {
		return n.Holds != UntilAnswer && (n.WrittenStore != "" || n.Holds != HoldsNothing)
	})
	switch {
	case keepsOrder:
		return sinks, !changesKeys && !sendsLater
	case sendsLater: // the calls of timers have no input key, and could keep all records waiting
		return nil, true
	}
	return sinks, true
}
