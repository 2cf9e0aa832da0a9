package dualrun

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

func wholeFlow(g *graph.Graph) *graph.Flow {
	return graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads|graph.SharedStores, g.Subs...)
}

// AnswerWarnings names the queryable stores in which a second run over the same input can leave
// other rows, and says whether topology.New helps. It leaves out the stores in compared.
func AnswerWarnings(g *graph.Graph, compared ...string) []string {
	var unordered, lasting []*graph.Node
	for _, x := range g.OrderExceptions() {
		switch {
		case x.Why == graph.PeriodicTimers: // the graph assumes them of every processor
		case x.Why == graph.InCycle && !g.IsOrdered: // without ordering, that is any repartition topic
			unordered = append(unordered, x.Node)
		default:
			lasting = append(lasting, x.Node)
		}
	}
	flow := wholeFlow(g)
	unordered = flow.Downstream(nil, unordered...)
	lasting = flow.Downstream(nil, lasting...)
	inCycles := flow.Downstream(nil, cycleSources(g)...)
	var stores []string
	advice := "topology.New keeps the order across repartition topics, and NewUnordered does not."
	for _, d := range g.Stores() {
		isIn := func(nodes []*graph.Node) bool {
			return slices.ContainsFunc(flow.Writers[d.Name], func(n *graph.Node) bool { return slices.Contains(nodes, n) })
		}
		mayDiffer := isIn(unordered) || isIn(lasting)
		if !mayDiffer || !isQueryable(d) || slices.Contains(compared, d.Name) {
			continue
		}
		stores = append(stores, d.Name)
		if isIn(lasting) || isIn(inCycles) {
			advice = "No constructor prevents that in this topology."
		}
	}
	if len(stores) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Answers that callers have received can change: if the stores %q depend on the order "+
		"or timing of records, a second run can give them other rows. %s See docs/requests.md#a-second-run.", stores, advice)}
}

// cycleSources returns the sources of the repartition topics that close a cycle of sub-topologies.
func cycleSources(g *graph.Graph) (sources []*graph.Node) {
	flow := graph.NewFlow(graph.Repartitions, g.Subs...)
	writersOf := func(inputs ...*graph.Input) (subs []*graph.Sub) {
		for _, in := range inputs {
			for _, sink := range flow.Before[in.Node] {
				subs = append(subs, flow.Sub[sink])
			}
		}
		return subs
	}
	for _, in := range g.Inputs() {
		upstream := graph.Walk(func(s *graph.Sub) []*graph.Sub { return writersOf(s.Inputs...) }, writersOf(in)...)
		if slices.Contains(upstream, flow.Sub[in.Node]) {
			sources = append(sources, in.Node)
		}
	}
	return sources
}
