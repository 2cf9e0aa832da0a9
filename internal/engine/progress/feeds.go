package progress

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// FeedsEventTime reports whether the records of a user's topic reach another sub-topology that
// uses their event times: in a clock, or to sort them.
func (p *Plan) FeedsEventTime(in *graph.Input) bool {
	usesTime := func(n *graph.Node) bool {
		isRemote := p.flow.Sub[n] != p.flow.Sub[in.Node]
		return isRemote && (p.isOrdered || p.hasClock(n))
	}
	return !in.Repartition && slices.ContainsFunc(p.flow.Downstream(nil, in.Node), usesTime)
}

// MayMoveClocks reports whether the event times of a user's topic may move a clock, in its own task
// or downstream. The history of a versioned table is one too.
func (p *Plan) MayMoveClocks(in *graph.Input) bool {
	usesTime := func(n *graph.Node) bool { return p.hasClock(n) || p.flow.StoreOf(n).Layout.Form == state.ByVersion }
	return slices.ContainsFunc(p.flow.Sub[in.Node].Nodes, usesTime) || p.FeedsEventTime(in)
}
