//go:build scenarios

package catalog

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/plan"
	"github.com/kolkstreams/kolk/topology"
)

// The simulation "faults" may keep a shape out only if plan names it to the user.
func TestPlanNamesWhatFaultsCannotCompare(t *testing.T) {
	count, keptOut := uint64(300), 0
	if *cases > 0 {
		count = uint64(*cases)
	}
	for seed := *firstSeed; seed < *firstSeed+count; seed++ {
		d := drawingWithRareShapes(seed)
		c := &Case{partitions: d.partitions, MaxDelay: d.maxDelay, IsStrict: true}
		c.link(d.choices)
		top, err := c.Build(Hooks{})
		if err != nil { // Build refuses some shapes only with TimedBy
			continue
		}
		if c.mixesHistories() {
			continue
		}
		ref, named := c.harmfulExceptionsOf(top), outputsNamedByPlan(top)
		for _, n := range c.nodes {
			if !n.isTapped || c.exactLikeness(n, ref) != unlike {
				continue
			}
			// Of a count, or with AnyOrder, only the last values are promised.
			if n.follows((*node).showsAnyUpdates) {
				continue
			}
			keptOut++
			// The graph leads a Final or a join past an OnCommit, so this goes by the program too.
			if !n.follows(func(m *node) bool { return named[m.output()] }) {
				t.Errorf("seed %d: plan does not name %v of %v", seed, n, n.upstream())
				break
			}
		}
	}
	if keptOut == 0 {
		t.Error("no drawn node is kept out")
	}
}

// mixesHistories reports whether a case has a short history and a long one. harmfulExceptionsOf then
// takes both for short, which keeps out no shape: the long one is drawn in other cases.
func (c *Case) mixesHistories() bool {
	isShort := func(n *node) bool { return n.uses("short history") }
	isLong := func(n *node) bool { return n.out == aVersioned && !isShort(n) }
	return slices.ContainsFunc(c.nodes, isShort) && slices.ContainsFunc(c.nodes, isLong)
}

// rareShapes are chains that DrawStrict seldom has, and that some options keep out of "faults".
var rareShapes = []string{
	"Builder.Stream Stream.GroupBy Grouped.Windowed Windowed.Count WindowTable.Stream",
	"Builder.Stream Stream.GroupBy Grouped.Windowed Windowed.Count WindowTable.To",
	"Builder.Stream Stream.Process Stream.GroupBy Grouped.Sessions Sessions.Count",
	"Builder.Stream Stream.Process Stream.GroupBy Grouped.Aggregate",
	"Builder.Stream Stream.InOrder Stream.JoinAsOf",
	"Builder.Stream Stream.MapRecordValues Stream.Sequence",
	"Builder.Table Table.Throttle Table.SkipUnchanged Table.Stream",
}

// drawingWithRareShapes draws like DrawStrict, or one of rareShapes for two seeds in three.
func drawingWithRareShapes(seed uint64) *drawing {
	r := rand.New(rand.NewPCG(seed, 0))
	d := &drawing{Rand: r, partitions: 1, isStrict: true, maxDelay: time.Second}
	if seed%3 > 0 {
		names := strings.Fields(oneOf(r, rareShapes...))
		d.try(func() { d.chain(-1, names...) })
	}
	if len(d.choices) == 0 {
		d = strictDrawing(r, seed/3, time.Second, "")
	}
	d.tryEach(func(c *choice) { c.isVaried = true })
	return d
}

// outputsNamedByPlan returns the topics that depend on the nodes which a line of plan is about.
func outputsNamedByPlan(top *topology.Topology) map[string]bool {
	g := graph.GraphOf(top)
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads|graph.SharedStores, g.Subs...)
	var named []*graph.Node
	for _, limit := range plan.OrderLimits(g) {
		named = append(named, flow.Downstream(nil, limit.Nodes...)...)
	}
	// The comment of NewStrict lists punctuators, which no graph shows. What InOrder has sorted again
	// needs no line, and package lostorder compares it.
	order := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, g.Subs...)
	for _, x := range g.OrderExceptions() {
		if x.Why == graph.PeriodicTimers || order.IsMendedByInOrder(x) {
			named = append(named, flow.Downstream(nil, x.Node)...)
		}
	}
	return outputsBehind(top, func(n *graph.Node) bool { return slices.Contains(named, n) })
}
