package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// This file answers which event times can reach a node, without the timestamps of tombstones. Only
// what is upstream of the node counts: a live stream in another branch is at today throughout an
// import (TestHeldTombstoneMakesNoRowLateBesideALiveStream).

// upstreams knows what is upstream of each node of a task.
type upstreams struct {
	sub    *graph.Sub
	known  map[*graph.Node]upstream
	chosen map[*graph.Node]int64 // see agenda.noteChosen; not committed
}

// upstream is a node with all nodes whose records reach it.
type upstream struct {
	nodes  []*graph.Node
	inputs []int
}

func newUpstreams(sub *graph.Sub) upstreams {
	return upstreams{sub, make(map[*graph.Node]upstream), make(map[*graph.Node]int64)}
}

func (all *upstreams) of(n *graph.Node) upstream {
	u, isKnown := all.known[n]
	if isKnown {
		return u
	}
	u.nodes = append(n.Upstream(), n)
	for i, in := range all.sub.Inputs {
		if slices.Contains(u.nodes, in.Node) {
			u.inputs = append(u.inputs, i)
		}
	}
	all.known[n] = u
	return u
}

func (all *upstreams) noteChosen(n *graph.Node, at int64) { all.chosen[n] = max(all.chosen[n], at) }

// hasChosen reports whether user code at one of some nodes has chosen at least some time.
func (all *upstreams) hasChosen(nodes []*graph.Node, at int64) bool {
	return slices.ContainsFunc(nodes, func(n *graph.Node) bool { return all.chosen[n] >= at })
}

// isAheadOfUpstream reports whether a time is more than order.ClockSkew later than those of the
// inputs, the user code and the clocks upstream of a node, which includes the node.
func (ag *agenda) isAheadOfUpstream(n *graph.Node, at int64) bool {
	u, near := ag.upstreams.of(n), span.Sub(at, order.ClockSkew)
	isRead := slices.ContainsFunc(u.inputs, func(i int) bool { return ag.sources.estimatedTime(i) >= near })
	if isRead || ag.upstreams.hasChosen(u.nodes, near) {
		return false
	}
	// A place or a nudge may have taken a clock there, whose results have such times.
	isNear := func(o *Clock) bool { return o.Received() >= near && slices.Contains(u.nodes, o.link.node) }
	if slices.ContainsFunc(ag.times, isNear) {
		return false
	}
	// So may the clocks of timers and TTLs, which go by all inputs. If another branch has an input,
	// only what a timer has sent counts: see noteChosen.
	hasAllInputs := len(u.inputs) == len(ag.sub.Inputs)
	return !hasAllInputs || !slices.ContainsFunc(ag.taskClocks, func(c *taskClock) bool { return c.Now() >= near })
}

// noteChosen takes a time that user code at a node gives to the present record. It ignores one that
// may follow from the timestamp of a tombstone, present or stored, and one that is later than all
// records of the task. Either would make the clocks believe that timestamp. The record of a timer
// counts as far as the clock of its processor has come.
func (ag *agenda) noteChosen(n *graph.Node, at int64) {
	if !ag.isOrdered || ag.mayHaveStoredTombstone(n, at) {
		return
	}
	if ag.inTimer != 0 && ag.timerOf == n { // TestTombstoneChangesNoWindowBehindATimerOrATTL
		ag.upstreams.noteChosen(n, min(at, ag.timeAt(n)))
	}
	was := ag.current.Rec().Time
	if at != was && was <= ag.most && ag.hasRead(at) && !ag.isTimeOfTombstone(n, was) {
		ag.upstreams.noteChosen(n, at)
	}
}
