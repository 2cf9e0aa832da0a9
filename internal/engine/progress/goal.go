package progress

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// depths has the order in which the end of the input takes the operators: see Round.
type depths struct {
	of map[*graph.Node]int
	// endsAt has the sources whose topics the topology writes itself, but without a watermark. They
	// take goals only from this depth on. Before, the last results from upstream would be late.
	endsAt map[*graph.Node]int
}

func (p *Plan) findDepths() depths {
	f := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, p.graph.Subs...)
	before := func(n *graph.Node) []*graph.Node {
		if f.Input[n] != nil {
			return f.Before[n]
		}
		return p.flow.Before[n]
	}
	d := depths{of: make(map[*graph.Node]int), endsAt: make(map[*graph.Node]int)}
	for _, n := range f.Nodes {
		holders := slices.DeleteFunc(graph.Walk(before, n), func(m *graph.Node) bool {
			return !m.IsProcessor && m.Holds != graph.UntilEventTime
		})
		d.of[n] = len(holders)
		if in := f.Input[n]; in == nil || in.HasUpstream() {
			continue
		}
		loop := f.Downstream(nil, n) // an operator in a loop would wait for itself
		holders = slices.DeleteFunc(holders, func(m *graph.Node) bool { return slices.Contains(loop, m) })
		if len(holders) > 0 {
			d.endsAt[n] = len(holders) + 1
		}
	}
	return d
}

// Depth returns how many operators can hold results on the paths to a node's output. So such an
// operator is deeper than all that are upstream of it, except in a loop.
func (p *Plan) Depth(n *graph.Node) int { return p.depths().of[n] }

// TakesGoal reports whether a source at its end takes the goal of a round.
func (p *Plan) TakesGoal(source *graph.Node, r Round) bool {
	return r.Depth >= p.depths().endsAt[source]
}

// RoundsTo returns the rounds that advance all sources to a time, whatever waits.
func (p *Plan) RoundsTo(goal int64) []Round {
	all := []Round{FirstRound(0), {Goal: goal}}
	for _, depth := range slices.Compact(slices.Sorted(maps.Values(p.depths().endsAt))) {
		all = append(all, Round{Goal: goal, Depth: depth})
	}
	return all
}

// GoalFor returns the least goal that lets the clock reach a time, once the operators upstream are
// empty. Their windows and graces make it later than that time. It is Never if there is none.
func (c *Clock) GoalFor(due int64) int64 {
	reaches := func(goal int64) bool {
		return goal == Never || c.plan.watermarkAt(c.Inputs, goal, make(map[*graph.Node]int64)) >= due
	}
	short, enough := due-1, due
	for step := int64(1); !reaches(enough); step = span.Add(step, step) {
		short, enough = enough, span.Add(enough, step)
	}
	for enough-short > 1 {
		if middle := short + (enough-short)/2; reaches(middle) {
			enough = middle
		} else {
			short = middle
		}
	}
	return enough
}

// watermarkAt returns the least watermark of the outputs of some nodes, if all sources are at a
// goal and no record is held.
func (p *Plan) watermarkAt(nodes []*graph.Node, goal int64, known map[*graph.Node]int64) int64 {
	if len(nodes) == 0 {
		return goal
	}
	least := int64(Never)
	for _, n := range nodes {
		if _, ok := known[n]; !ok {
			known[n] = goal // a source with a TTL may be an input of its store's readers
			at := p.watermarkAt(p.before(n), goal, known)
			if d := p.expiring(n); d != nil { // its deletes wait for the readers
				at = min(at, p.watermarkAt(inputsOf(p.readers[d.Name]...), goal, known))
			}
			if n.Earliest != nil {
				at = n.Earliest(at)
			}
			known[n] = at
		}
		least = min(least, known[n])
	}
	return least
}

// WatermarkIn is Watermark during a round. A source partition takes the goal as soon as it is read
// to its end, or to the limit of a pause. Nobody waits for its producers any more.
func (s *Survey) WatermarkIn(r Round, source *graph.Node) int64 {
	ended := *s
	ended.inputs = maps.Clone(s.inputs)
	for n, partitions := range s.byInput {
		if partitions[0].Input.HasUpstream() {
			continue
		}
		x := *s.inputs[n]
		x.unread, x.read = Mark{At: r.Goal}, Never
		for _, p := range partitions {
			isRead := p.End >= 0 && max(p.Next, 0) >= min(p.End, p.Limit)
			if !isRead || !s.plan.TakesGoal(n, r) {
				x.unread.lower(p.time, Cause{})
			}
		}
		ended.inputs[n] = &x
	}
	return ended.Watermark(source, r.Goal).At
}
