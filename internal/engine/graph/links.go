package graph

import "slices"

// HasUpstream reports whether the event time of the input follows the tasks that write its topic.
func (in *Input) HasUpstream() bool { return in.Repartition || in.Linked }

// Feeds reports whether the output is upstream of an input: see Input.HasUpstream.
func (out *Output) Feeds(in *Input) bool { return in.HasUpstream() && out.writes(in) }

func (out *Output) writes(in *Input) bool { return !out.Dynamic && out.Topic == in.Topic }

// LinkTopics finds the users' topics that the graph writes and reads again, and sets Linked at both
// ends. A link makes results wait, so a topic gets one only if that helps: its records keep their
// event times, reach an operator that goes by event time, and do not come back in a loop. It
// sets TakesSentTimes too.
func (g *Graph) LinkTopics() {
	flow := NewFlow(Parents|Repartitions|Rereads, g.Subs...)
	for _, n := range flow.Nodes {
		if n.Rows != nil { // a join that waits for its own results is a loop too
			flow.connect(n, n.Rows)
		}
	}
	for _, in := range g.Inputs() {
		isReread := !in.IsInternal() && !g.IsSource(in)
		in.TakesSentTimes = isReread && !in.Node.HasTimedBy()
		if in.Repartition || in.HasOwnTime {
			continue
		}
		isTimed, isLoop := false, false
		for _, n := range flow.Downstream(nil, in.Node) {
			next, out := flow.Input[n], flow.Output[n]
			isTimed = isTimed || next != nil && flow.Sub[n].GoesByTime(next)
			isLoop = isLoop || out != nil && out.writes(in)
		}
		if !isTimed || isLoop {
			continue
		}
		for _, out := range outputsTo(in, g.Subs) {
			in.Linked, out.Linked = true, true
		}
	}
}

// outputsTo returns the outputs of some sub-topologies that write the topic of an input.
func outputsTo(in *Input, subs []*Sub) (found []*Output) {
	for _, s := range subs {
		for _, out := range s.Outputs {
			if out.writes(in) {
				found = append(found, out)
			}
		}
	}
	return found
}

// GoesByTime reports whether the records of an input reach state that is kept until stream time has
// moved on. A processor with a store counts, because it may have a timer.
func (s *Sub) GoesByTime(in *Input) bool {
	for slot, d := range s.Stores {
		if d.Life() > 0 && in.Feeds(slot) {
			return true
		}
	}
	return slices.ContainsFunc(s.Nodes, func(n *Node) bool {
		return (n.Holds == UntilEventTime || len(n.Stores) > 0) && slices.Contains(n.Upstream(), in.Node)
	})
}

// IsSource reports whether only others write the topic of an input.
func (g *Graph) IsSource(in *Input) bool { return !in.IsInternal() && len(outputsTo(in, g.Subs)) == 0 }

// UpstreamFirst returns the sub-topologies, each before those that it feeds, except in loops.
func (g *Graph) UpstreamFirst() []*Sub {
	readers := func(from *Sub) []*Sub {
		isFed := func(in *Input) bool { return len(outputsTo(in, []*Sub{from})) > 0 }
		return slices.DeleteFunc(slices.Clone(g.Subs), func(to *Sub) bool { return !slices.ContainsFunc(to.Inputs, isFed) })
	}
	below := make(map[*Sub]int)
	for _, s := range g.Subs {
		below[s] = len(Walk(readers, s))
	}
	return slices.SortedStableFunc(slices.Values(g.Subs), func(a, b *Sub) int { return below[b] - below[a] })
}
