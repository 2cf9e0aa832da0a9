package upgrade

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// This file has the rules for a savepoint from the middle of a deploy: see inserted.go.

// InputBefore returns the user's topic that has fed the stores of a repartition topic directly. It
// returns nil if there is none, and once a writer has committed: the clocks of its offsets could
// then make the records in the new topic late. It needs the offsets of all inputs.
func (x *Starts) InputBefore(s *graph.Sub, in *graph.Input) *graph.Input {
	feeders := inputsFeeding(x.graph, in.Topic)
	if len(feeders) != 1 || feeders[0].IsInternal() {
		return nil
	}
	route, offsets := meta.RouteOver(in.Topic), x.ofTopic(x.past.At, feeders[0])
	hasFed := func(slot int) bool {
		name := meta.NameHash(s.Stores[slot].Full())
		return slices.ContainsFunc(offsets, func(c meta.Committed) bool { return route.Stage(&c, name) != meta.Unrelated })
	}
	if !route.IsNewTo(offsets...) || !slices.ContainsFunc(in.Stores, hasFed) {
		return nil
	}
	return feeders[0]
}

// InTransit returns the entries of stores that are complete although their offsets say that they
// were left behind: their writer has committed, and the reader of that partition has not.
func InTransit(g *graph.Graph, app string, group []Offset) (parts []meta.Part) {
	isCommitted := make(map[partitionKey]bool)
	for i := range group {
		isCommitted[partitionKey{group[i].Topic, group[i].Partition}] = true
	}
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			route := routeTo(g, app, group, in)
			for i := 0; in.Repartition && i < len(group); i++ {
				writer := &group[i]
				if isCommitted[partitionKey{in.Full(app), writer.Partition}] || !route.IsWritten(&writer.Committed) {
					continue
				}
				for _, slot := range in.Stores {
					if p := writer.Meta.Part(meta.NameHash(s.Stores[slot].Full())); p != nil {
						parts = append(parts, *p)
					}
				}
			}
		}
	}
	return parts
}

// Handover has the offsets for a command that commits in place of the tasks. If a deploy has begun
// and a task has yet to commit, they have the clocks that the task would take over from other
// offsets. The command's commit hides those from the task.
type Handover struct {
	starts       *Starts
	group        []Offset
	hasInTransit bool
}

// Handover looks at all offsets, so a command calls it once. They must not change afterwards.
func (x *Starts) Handover(ctx context.Context) (*Handover, error) {
	group, err := x.past.Group(ctx)
	if err != nil {
		return nil, err
	}
	return &Handover{starts: x, group: group, hasInTransit: len(InTransit(x.graph, x.app, group)) > 0}, nil
}

// At returns the offset of an input. isEmpty says that none of its partitions has unread records.
func (h *Handover) At(ctx context.Context, s *graph.Sub, in *graph.Input, partition int32, isEmpty bool) (
	meta.Committed, error) {
	x := h.starts
	topic := in.Full(x.app)
	c := x.past.At(topic, partition)
	if c.Next >= 0 {
		return c, nil
	}
	// Until some task has committed, no start has accepted the build.
	route := routeTo(x.graph, x.app, h.group, in)
	isDeploying := in.Repartition && h.hasInTransit
	hasBegun := isDeploying || slices.ContainsFunc(h.group, func(o Offset) bool {
		return o.Topic == topic || route.IsWritten(&o.Committed)
	})
	if !hasBegun {
		return c, nil
	}
	former, err := x.Clocks(ctx, s, partition)
	for _, p := range former.Parts {
		// Otherwise a build that moves the store here from another input would pass for the saved one.
		if h.leadsToStore(topic, route, p.Name) || isDeploying && h.isYetToHandOver(in, p.Name, isEmpty) {
			handed := former.Standing(p.Name)
			handed.Left = -1
			c.Meta.AddStanding(handed)
		}
	}
	c.Meta.Marks = x.handedMarks(s, in, former.Clocks)
	return c, err
}

// leadsToStore reports whether the offsets show that a store belongs downstream of a topic.
func (h *Handover) leadsToStore(topic string, route meta.Route, store uint32) bool {
	return slices.ContainsFunc(h.group, func(o Offset) bool {
		part := o.Meta.Part(store)
		hasHandedOver := part != nil && part.Left >= 0 && route.IsWritten(&o.Committed)
		return hasHandedOver || part != nil && o.Topic == topic
	})
}

// isYetToHandOver reports whether a store is complete at an offset upstream of a repartition topic.
// A writer leaves the store behind only when it has taken a record.
func (h *Handover) isYetToHandOver(in *graph.Input, store uint32, isEmpty bool) bool {
	x, route := h.starts, meta.RouteOver(in.Topic)
	upstream := graph.Walk(func(to *graph.Input) []*graph.Input { return writersOf(x.graph, to) }, in)[1:]
	return slices.ContainsFunc(h.group, func(o Offset) bool {
		stage := route.Stage(&o.Committed, store)
		isUpstream := slices.ContainsFunc(upstream, func(from *graph.Input) bool { return from.Full(x.app) == o.Topic })
		// A writer may have fed both the store and the topic, whose records would then count twice.
		isIdle := stage == meta.Switching && isEmpty
		return isUpstream && (stage == meta.Direct || isIdle)
	})
}

// handedMarks returns the marks for Handover, or nil.
func (x *Starts) handedMarks(s *graph.Sub, in *graph.Input, inherited map[meta.Clock]int64) *meta.Marks {
	if !in.Repartition {
		return nil
	}
	// The reader's stores may hold records and timers. Without an offset it holds the watermarks
	// downstream, so it must go on to do that, or windows would close over those records.
	marks := meta.Marks{HasTimers: true}
	for _, o := range s.Outputs {
		marks.Set(meta.Hold.Of(o.Full("")), -1)
	}
	for _, o := range x.graph.Outputs() {
		for _, clock := range o.Clocks {
			if at, ok := inherited[meta.InheritedClock(clock, in.Topic)]; ok && o.Topic == in.Topic {
				marks.Set(meta.ClockTime.Of(clock), at)
			}
		}
	}
	if !marks.HasNumbers() {
		return nil
	}
	return &marks
}
