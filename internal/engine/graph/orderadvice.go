package graph

import "slices"

// OrderDependent returns the nodes whose results may depend on the order that repartition topics
// lose without ordering.
func (g *Graph) OrderDependent() []*Node {
	f := NewFlow(Parents|Repartitions|SharedStores, g.Subs...)
	var topics []*Node
	for _, in := range g.Inputs() {
		if in.Repartition {
			topics = append(topics, in.Node)
		}
	}
	reached := f.Downstream(nil, topics...)
	return slices.DeleteFunc(slices.Clone(f.Nodes), func(n *Node) bool {
		return n.Order == AnyOrder || !slices.Contains(reached, n)
	})
}

// TimedLookUp is a node whose records miss the rows of a source that are newer than they are.
type TimedLookUp struct {
	Node    *Node
	Table   *Input
	Streams []*Input
}

// TimedLookUps returns the look-ups whose tables are neither loaded first nor awaited.
func (g *Graph) TimedLookUps() (all []TimedLookUp) {
	f := NewFlow(Parents|Repartitions, g.Subs...)
	isInternal := func(in *Input) bool { return in.IsInternal() }
	for _, x := range f.lookUps() {
		isAwaited := slices.ContainsFunc(f.inputsAmong(x.table), func(in *Input) bool { return in.AwaitedOrigins != nil })
		if x.isVersioned || isAwaited {
			continue
		}
		streams := slices.DeleteFunc(f.inputsAmong(x.stream), isInternal)
		rows := slices.DeleteFunc(slices.Clone(x.table), func(n *Node) bool { return !n.ReplacesRows })
		for _, in := range f.inputsAmong(f.Upstream(nil, rows...)) {
			if !in.IsInternal() && in.Load == LoadsNothing && slices.Contains(x.table, in.Node) {
				all = append(all, TimedLookUp{x.node, in, streams})
			}
		}
	}
	return all
}
