//go:build scenarios

package catalog

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/topology"
)

// subOf returns the sub-topology that reads the topic of a source by its name, or its sorting
// topic. It returns nil if there is none.
func (c *Case) subOf(source *node) *subTopology {
	top, err := c.Build(Hooks{})
	if err != nil {
		return nil
	}
	usersName := func(in *graph.Input) string { return in.Source().Name }
	reads := func(in *graph.Input) bool { return in.SortedBy == nil && usersName(in) == source.input() }
	for _, sub := range graph.GraphOf(top).Subs {
		if !slices.ContainsFunc(sub.Inputs, reads) {
			continue
		}
		found := &subTopology{needsCounts: sub.Stateful() || len(sub.Copartitioned) > 0}
		for _, d := range sub.Stores {
			found.hasChangelog = found.hasChangelog || d.Source == ""
		}
		for _, in := range sub.Inputs {
			if !in.Repartition || in.Partitions != 0 || in.Sorts != nil {
				found.fixedInputs = append(found.fixedInputs, usersName(in))
			}
		}
		return found
	}
	return nil
}

// exceptedOutputs returns the topics downstream of the nodes of some exceptions. The graph cannot
// know whether any processor starts a periodic timer, but the case does.
func (c *Case) exceptedOutputs(top *topology.Topology, exceptions []graph.OrderException) map[string]bool {
	isPeriodic := slices.ContainsFunc(c.nodes, func(n *node) bool { return n.uses("Every") })
	named := map[*graph.Node]bool{}
	for _, x := range exceptions {
		named[x.Node] = x.Why != graph.PeriodicTimers || isPeriodic
	}
	return outputsBehind(top, func(n *graph.Node) bool { return named[n] })
}

// exceptionsOf returns a reference without results, with the exceptions of a topology.
func (c *Case) exceptionsOf(top *topology.Topology) *reference {
	excepted := c.exceptedOutputs(top, graph.GraphOf(top).OrderExceptions())
	return &reference{results: map[string][]result{}, excepted: excepted, unsorted: unsortedOutputs(top)}
}

// harmfulExceptionsOf is exceptionsOf without the nodes that plan calls right although their
// records were held back: a JoinAsOf with a long history, and an operator right after InOrder.
func (c *Case) harmfulExceptionsOf(top *topology.Topology) *reference {
	isCovered := !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.uses("short history") })
	exceptions := graph.GraphOf(top).HarmfulExceptions(func(*graph.Node) bool { return isCovered })
	return &reference{excepted: c.exceptedOutputs(top, exceptions), unsorted: unsortedOutputs(top)}
}

// unsortedOutputs returns the topics downstream of the repartition topics that close cycles.
func unsortedOutputs(top *topology.Topology) map[string]bool {
	closesCycle := map[*graph.Node]bool{}
	for _, in := range graph.GraphOf(top).Inputs() {
		closesCycle[in.Node] = in.ClosesCycle()
	}
	return outputsBehind(top, func(n *graph.Node) bool { return closesCycle[n] })
}

// outputsBehind returns the topics that the results of some nodes reach.
func outputsBehind(top *topology.Topology, isNamed func(*graph.Node) bool) map[string]bool {
	g := graph.GraphOf(top)
	flow, topics := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, g.Subs...), map[string]bool{}
	named := slices.DeleteFunc(slices.Clone(flow.Nodes), func(n *graph.Node) bool { return !isNamed(n) })
	for _, n := range flow.Downstream(nil, named...) {
		if out := flow.Output[n]; out != nil {
			topics[out.Name] = true
		}
	}
	return topics
}

// waitsForLaterTopic reports whether an operator is behind the clock of a TTL or of timers, whose
// task gets records from a topic that ends only after that operator. The topology writes such a
// topic itself, and reads it without a watermark.
func (c *Case) waitsForLaterTopic(top *topology.Topology, label string) bool {
	g := graph.GraphOf(top)
	flow, plan := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Links, g.Subs...), progress.New(g, nil)
	written := graph.NewFlow(graph.Rereads, g.Subs...).Before
	before := func(n *graph.Node) []*graph.Node {
		if n.Rows != nil {
			return append(slices.Clone(flow.Before[n]), n.Rows)
		}
		return flow.Before[n]
	}
	awaitedByClocks := func(n *graph.Node) (sources []*graph.Node) {
		for _, m := range graph.Walk(before, n) {
			hasTimers := m.IsProcessor && c.setsTimers(idIn(m.Name))
			if !hasTimers && flow.TTLOf(m) <= 0 {
				continue
			}
			for _, in := range flow.Sub[m].Inputs {
				sources = append(sources, in.Node)
			}
		}
		return sources
	}
	return slices.ContainsFunc(flow.Nodes, func(n *graph.Node) bool {
		if n.Label() != label {
			return false
		}
		awaited := graph.Walk(awaitedByClocks, awaitedByClocks(n)...)
		return slices.ContainsFunc(graph.Walk(before, awaited...), func(m *graph.Node) bool {
			isOwnTopic := len(written[m]) > 0 && !flow.Input[m].HasUpstream()
			return isOwnTopic && !plan.TakesGoal(m, progress.Round{Depth: plan.Depth(n)})
		})
	})
}
