package engine

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// A deploy that adds a Repartition moves processors and stores to a task without offsets. They
// inherit their clocks from the upstream task of the same partition, or punctuators and expiry
// would start over at the next record. That task may commit before the new one opens, so it keeps
// the times in a meta.InheritedClock.
//
// Nothing is inherited if an operator upstream of the new topic may change keys, or if the same
// deploy adds a store or another repartition topic downstream of it. Every then fires at the next
// record, and rows that have expired meanwhile are deleted with the time of that record.

// InheritedClocks returns the Clocks of Env.Former for a task of s, whose offsets are own.
// offsetsOf reads those of another sub-topology's task on the same partition.
func InheritedClocks(g *graph.Graph, s *graph.Sub, own []meta.Committed,
	offsetsOf func(*graph.Sub) ([]meta.Committed, error)) (map[meta.Clock]int64, error) {
	if slices.ContainsFunc(own, func(c meta.Committed) bool { return c.Next >= 0 }) {
		return nil, nil
	}
	clocks := make(map[meta.Clock]int64)
	for _, upstream := range g.Subs {
		for _, o := range upstream.Outputs {
			reads := func(in *graph.Input) bool { return in.Full("") == o.Full("") }
			if len(o.Clocks) == 0 || !slices.ContainsFunc(s.Inputs, reads) {
				continue
			}
			committed, err := offsetsOf(upstream)
			if err != nil {
				return nil, err
			}
			maps.Copy(clocks, clocksToInherit(o, committed))
		}
	}
	return clocks, nil
}

// clocksToInherit returns the times that a task's offsets have for the Clocks of an output.
func clocksToInherit(o *graph.Output, committed []meta.Committed) map[meta.Clock]int64 {
	clocks := make(map[meta.Clock]int64)
	isInserted := meta.IsInserted(o, committed)
	for _, clock := range o.Clocks {
		name := meta.InheritedClock(clock, o.Topic)
		for _, c := range committed {
			at, ok := c.Meta.Clocks[name]
			if isInserted {
				at, ok = c.Meta.LastDone(clock), true
			}
			if ok && at >= 0 {
				clocks[name] = max(clocks[name], at)
			}
		}
	}
	return clocks
}

// keepClocksToInherit makes the task commit the clocks that have moved downstream.
func (t *Task) keepClocksToInherit() {
	for _, o := range t.Sub.Outputs {
		for name, at := range clocksToInherit(o, t.env.Committed) {
			*t.clock(name).at = at
		}
	}
}

// inheritClocks sets the clocks that have moved here.
func (t *Task) inheritClocks(input int) {
	for _, c := range t.taskClocks {
		name := meta.InheritedClock(c.gate.name, t.Sub.Inputs[input].Topic)
		if at, ok := t.env.Former.Clocks[name]; ok {
			*c.now = max(*c.now, at)
		}
	}
}
