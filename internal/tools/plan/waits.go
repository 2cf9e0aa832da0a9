package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// This file says which records wait to be sorted, and which will begin to with this build.

// describeWaits returns Plan.Waits.
func describeWaits(g *graph.Graph, t times) (lines []string) {
	f := graph.NewFlow(graph.Parents|graph.Repartitions, g.Subs...)
	wait := "up to " + t.maxIdle.String()
	if t.maxIdle <= 0 {
		wait = "about one commit interval"
	}
	for _, in := range g.Inputs() {
		// A repartition topic that sorts for an input is part of that input's wait.
		if in.Disorder == 0 && (!in.IsSorted || in.WriterDisorder > 0) {
			continue
		}
		operators := in.NeededBy
		if len(operators) == 0 {
			operators = firstWithState(f, in)
		}
		if len(operators) == 0 { // it keeps the order of an output
			isOnTheWay := func(n *graph.Node) bool { return len(f.After[n]) > 0 }
			operators = slices.DeleteFunc(f.Downstream(nil, in.Node), isOnTheWay)
		}
		lines = append(lines, fmt.Sprintf("%s is sorted for %s, so its records wait %s. %s",
			topicText(in), namesAndPlacesOf(g, operators), wait, optOut(in, t)))
	}
	return lines
}

// firstWithState returns the nearest operators downstream of an input that keep records or rows.
func firstWithState(f *graph.Flow, in *graph.Input) []*graph.Node {
	hasState := func(n *graph.Node) bool { return n.Order != graph.AnyOrder && f.Input[n] == nil }
	return slices.DeleteFunc(f.Downstream(hasState, in.Node), func(n *graph.Node) bool { return !hasState(n) })
}

func topicText(in *graph.Input) string {
	if in.Repartition {
		return "Repartition topic " + in.Name
	}
	return "Topic " + in.Name
}

// optOut says how to do without the wait of a sorted topic.
func optOut(in *graph.Input, t times) string {
	needsOrder := func(n *graph.Node) bool { return !n.MayCommute }
	mayCommute := len(in.NeededBy) > 0 && !slices.ContainsFunc(in.NeededBy, needsOrder)
	switch {
	case mayCommute:
		return "If the result is the same in any order, as for a sum, give the grouping topology.AnyOrder()."
	case !in.Repartition:
		return "If each partition is written in the order of time, declare the topic with InLogOrder()."
	case t.maxIdle > 0:
		return "Only a shorter delay shortens that."
	}
	return "No option shortens that."
}

// checkNewSorting announces the inputs that earlier builds have read without sorting them.
func (p *planner) checkNewSorting(t times) {
	if p.offsets == nil || len(p.Refusals) > 0 {
		return
	}
	var inputs, topics []string
	for _, in := range p.c.Resolved().Inputs() {
		if in.Disorder == 0 || !p.wasReadUnsorted(in) {
			continue
		}
		inputs = append(inputs, "topic "+in.Name)
		if in.SortedBy == nil {
			continue
		}
		if name := in.SortedBy.Full(p.c.Application); p.c.Topics.IsMissing(name) && !slices.Contains(topics, name) {
			topics = append(topics, name)
		}
	}
	if len(inputs) == 0 {
		return
	}
	change := fmt.Sprintf("this build begins to sort the records by event time, so results come up to %v later",
		max(t.maxIdle, 0))
	if len(topics) > 0 {
		change += "; it copies them to " + strings.Join(topics, " and ") + ", which it creates"
	}
	p.add(Notice{strings.Join(inputs, ", "), change + "; the state is kept, and a rolling deploy works",
		"give the services that read the results a longer delay; before a rollback, stop the producers until the " +
			"application has no lag (docs/upgrading.md#event-time-order)"})
}

// wasReadUnsorted reports whether a task has committed an offset of an input that it did not sort.
func (p *planner) wasReadUnsorted(in *graph.Input) bool {
	for n := range p.c.Topics.Count(in.Name) {
		m := p.offsets.At(in.Name, n).Meta
		if isOfTask(m) && m.Sorting == (meta.Sorting{}) {
			return true
		}
	}
	return false
}
