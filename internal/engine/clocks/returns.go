package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// A node may send a record back to try again: see graph.Node.Returns. No watermark can follow that
// way, because it would wait for itself. So the node holds the record's time until a barrier shows
// that the answer has been processed. The hold is committed, and a new owner begins a new barrier.
// Without the hold, the answer could be late at a window downstream. See
// TestAnswerToASecondSubscriptionIsNotLate.

// returned has the records that a node has sent back.
type returned struct {
	node    *graph.Node
	hold    *int64            // the oldest time; -1 if there is none
	barrier *progress.Barrier // nil if none is under way
	later   int64             // the oldest time since the barrier began, or Never
}

// addReturns is Operators.Returns.
func (lim *limits) addReturns(n *graph.Node) func(at int64) {
	if !lim.env.Plan.Races() || !lim.env.Plan.OfOperator(n).HasClockBehind() {
		return func(int64) {}
	}
	x := &returned{node: n, hold: lim.carried.Mark(meta.NodeHold.Of(n.Name))}
	lim.returns = append(slices.DeleteFunc(lim.returns, func(old *returned) bool { return old.node == n }), x)
	lim.agenda.hold(n, x.oldest)
	return func(at int64) { *x.hold, x.later = min(x.oldest(), max(at, 0)), min(x.later, max(at, 0)) }
}

func (x *returned) oldest() int64 {
	if *x.hold < 0 {
		return Never
	}
	return *x.hold
}

// returnBarriers returns the barriers that holds wait for.
func (lim *limits) returnBarriers() (all []*progress.Barrier) {
	for _, x := range lim.returns {
		if *x.hold < 0 {
			continue
		}
		if x.barrier == nil {
			x.barrier, x.later = lim.env.Plan.RoundTrip(x.node), Never
		}
		all = append(all, x.barrier)
	}
	return all
}

// passReturns reports whether a survey ends a hold. asked are the barriers of its question.
func (lim *limits) passReturns(asked []*progress.Barrier, s *progress.Survey) (hasEnded bool) {
	for _, x := range lim.returns {
		// A barrier that began after the question must not count this survey. Its offsets may be
		// from before the record was sent back.
		if !slices.Contains(asked, x.barrier) || !x.barrier.Pass(s) {
			continue
		}
		x.barrier, *x.hold = nil, x.later // the barrier does not cover records sent since it began
		if x.later == Never {
			*x.hold = -1
		}
		hasEnded = true
		lim.noteChange()
		lim.setStale(true)
	}
	return hasEnded
}
