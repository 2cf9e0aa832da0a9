package progress

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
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
