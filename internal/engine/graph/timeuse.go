package graph

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// findIgnoredTimes sets Input.IgnoresTime.
func (g *Graph) findIgnoredTimes() {
	f := NewFlow(Parents|Repartitions|Rereads|SharedStores, g.Subs...)
	for _, in := range g.Inputs() {
		reachesTime := slices.ContainsFunc(f.Downstream(nil, in.Node), func(n *Node) bool { return f.Sub[n].usesTime() })
		isSorted := in.Source().Disorder > 0
		in.IgnoresTime = !reachesTime && !isSorted
	}
}

// usesTime reports whether event time decides a result of the sub-topology. All its inputs then
// count, because timers and TTLs go by all records of a task.
func (s *Sub) usesTime() bool {
	expires := func(d *state.Decl) bool { return d.Life() > 0 || d.Layout.Form == state.ByVersion }
	goesByTime := func(n *Node) bool {
		joinsTable := n.LooksUpRows && len(n.Globals) == 0
		showsTime := n.IsProcessor || n.SetsTime || n.ReadsTime
		return joinsTable || showsTime || n.Windows != nil || n.Holds == UntilEventTime
	}
	return slices.ContainsFunc(s.Stores, expires) || slices.ContainsFunc(s.Nodes, goesByTime)
}

// EstimatesMissingTimes reports whether a record without an event time gets an estimate. Otherwise
// it is dropped as "no_time".
func (in *Input) EstimatesMissingTimes() bool { return in.Node.IsUnexpected("no_time") }

// ReplacesFutureTimes reports whether a record that is dated ahead gets an estimate. Otherwise it
// is dropped as "ahead". It cannot keep its time: brokers would refuse its results.
func (in *Input) ReplacesFutureTimes() bool { return in.IgnoresTime && in.Node.IsUnexpected("ahead") }
