package graph

import "slices"

// No offsets divide a source that Build sorts into earlier and later records. So commands cut it by
// time, in the topics that sort it.

// LeadsPause reports whether the places of an input show how far its tasks have come. Those of a
// source that Build sorts do not, because its task only passes the records on.
func (in *Input) LeadsPause() bool { return in.HasUnsorted || !in.Repartition && in.Disorder == 0 }

// CutByTime returns the sub-topologies that must stop at a common place: those that read a topic
// which sorts a source, and all that sorted topics connect with them.
func (g *Graph) CutByTime() []*Sub {
	feeds := func(from, to *Sub) bool {
		return slices.ContainsFunc(to.Inputs, func(in *Input) bool {
			return in.IsSorted && len(outputsTo(in, []*Sub{from})) > 0
		})
	}
	neighbours := func(s *Sub) []*Sub {
		return slices.DeleteFunc(slices.Clone(g.Subs), func(x *Sub) bool { return !feeds(s, x) && !feeds(x, s) })
	}
	return Walk(neighbours, slices.DeleteFunc(slices.Clone(g.Subs), func(s *Sub) bool {
		return !slices.ContainsFunc(s.Inputs, func(in *Input) bool { return in.HasUnsorted })
	})...)
}

// OutputsBeforeSorting returns the users' topics that get results of a sorted source at once.
func (g *Graph) OutputsBeforeSorting(source *Input) (topics []string) {
	f := NewFlow(Parents|Repartitions, g.Subs...)
	sorts := func(n *Node) bool { return f.Input[n] != nil && f.Input[n].HasUnsorted }
	for _, n := range f.Downstream(sorts, source.Node) {
		if out := f.Output[n]; out != nil && !out.Repartition {
			topics = append(topics, out.Name)
		}
	}
	return topics
}
