package upgrade

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// A deploy can insert a Repartition between an input and its operators. They move to new tasks,
// the readers, which commit only after their restore. Meanwhile the writers fill the topic, other
// instances start, and an input may grow. For the input "in" and the store "counts":
//
//	                       offset of in lists            offset of the topic lists
//	before the deploy      counts
//	the writer commits     the topic, counts (left)
//	the reader commits     the topic, counts (left)      counts
//
// The writer marks counts as left only once it has taken a record. The two commits of a partition
// come in any order. meta.Route says at which of these stages an offset is, and routeTo which
// topics make up the route. This file has the rules of a start for the stages between, and
// handover.go those of a savepoint.

// lostRepartitionOffsets returns the partitions of a repartition topic that have no offset although
// a task may have read them. The others only wait for the first commit of their reader.
func (o *offsetCheck) lostRepartitionOffsets(ctx context.Context, s suspect) (lost []int32, _ error) {
	isUsed, err := o.past.wasUsed(ctx, s.topic)
	if err != nil || !isUsed {
		return nil, err
	}
	isInserted, err := o.hasNoReaderYet(ctx, s)
	if err != nil || isInserted {
		return nil, err
	}
	if o.removedAt(s) > 0 { // it was read before, although no offset lists it any more
		return s.partitions, nil
	}
	// A reader with a second input, as in a join, has offsets from before the deploy.
	for _, partition := range s.partitions {
		hasRun, isListed := o.hasTaskRead(s, partition)
		isTrimmed, err := o.past.IsTrimmed(ctx, s.topic, []int32{partition}) // only what was read is deleted
		if err != nil {
			return nil, err
		}
		if isListed || isTrimmed || !hasRun {
			lost = append(lost, partition)
		}
	}
	return lost, nil
}

// hasNoReaderYet reports whether no task has read a topic that was put upstream of operators which
// ran in the task of its writer before. The state downstream is then not from this topic.
func (o *offsetCheck) hasNoReaderYet(ctx context.Context, s suspect) (bool, error) {
	if o.read[s.sub] != nil {
		return false, nil
	}
	isTrimmed, err := o.past.IsTrimmed(ctx, s.topic, s.partitions)
	if err != nil || isTrimmed {
		return false, err
	}
	group, err := o.past.Group(ctx)
	route := meta.RouteOver(s.in.Topic)
	wasWrittenElsewhere := func(out *graph.Output) bool {
		return out.Repartition && slices.ContainsFunc(group, func(c Offset) bool {
			stage := route.Stage(&c.Committed, meta.NameHash(out.Full("")))
			if stage == meta.Direct || stage == meta.Switching {
				// Under at-least-once, the new topic has records before a commit leaves the part behind.
				return o.isReadWithout(c.Topic, out)
			}
			return stage != meta.Unrelated
		})
	}
	return slices.ContainsFunc(s.sub.Outputs, wasWrittenElsewhere), err
}

// isReadWithout reports whether a topic is read by a sub-topology that does not write an output.
func (o *offsetCheck) isReadWithout(topic string, out *graph.Output) bool {
	isOutput := func(other *graph.Output) bool { return other.Full("") == out.Full("") }
	return slices.ContainsFunc(o.graph.Subs, func(s *graph.Sub) bool {
		return reads(o.app, s, topic) && !slices.ContainsFunc(s.Outputs, isOutput)
	})
}

// Processors and stores with a TTL have their clocks in no Part. A reader inherits them from the
// writer of the same partition, or punctuators and expiry would start over at the next record. The
// writer may commit before the reader opens, so it keeps the times in a meta.InheritedClock.
//
// Nothing is inherited if an operator upstream of the new topic may change keys, or if the same
// deploy adds a store or another repartition topic downstream of it. Every then fires at the next
// record, and rows that have expired meanwhile are deleted with the time of that record.

// inheritedClocks returns the clocks that a task without offsets inherits from upstream.
func (x *Starts) inheritedClocks(ctx context.Context, s *graph.Sub, partition int32) (map[meta.Clock]int64, error) {
	if slices.ContainsFunc(x.task(s, partition), func(c meta.Committed) bool { return c.Next >= 0 }) {
		return nil, nil
	}
	clocks := make(map[meta.Clock]int64)
	for _, writer := range x.graph.Subs {
		for _, o := range writer.Outputs {
			if len(o.Clocks) == 0 || !reads(x.app, s, o.Full(x.app)) {
				continue
			}
			at, err := x.others(ctx)
			if err != nil {
				return nil, err
			}
			addClocksToInherit(clocks, o, TaskOffsets(at, x.app, writer, partition))
		}
	}
	return clocks, nil
}

// addClocksToInherit adds the times that the offsets of a writer have for the Clocks of an output.
func addClocksToInherit(to map[meta.Clock]int64, o *graph.Output, writer []meta.Committed) {
	isNew := isNewToWriter(o, writer)
	for _, clock := range o.Clocks {
		name := meta.InheritedClock(clock, o.Topic)
		for _, c := range writer {
			at, ok := c.Meta.Clocks[name]
			if isNew {
				at, ok = c.Meta.LastDone(clock), true
			}
			if ok && at >= 0 {
				to[name] = max(to[name], at)
			}
		}
	}
}

// isNewToWriter reports whether a repartition topic is new to the offsets of a task, and feeds only
// parts that the task has fed directly so far.
func isNewToWriter(o *graph.Output, writer []meta.Committed) bool {
	mayOmitTopic := slices.ContainsFunc(writer, func(c meta.Committed) bool { return mayOmitParts(&c.Meta) })
	hasFed := func(c meta.Committed) bool {
		_, isInserted := c.InsertedSince(o)
		return c.Known && (isInserted || len(o.Fills) == 0)
	}
	return !mayOmitTopic && meta.RouteOver(o.Topic).IsNewTo(writer...) && slices.ContainsFunc(writer, hasFed)
}

// inputsFeeding returns the inputs whose records reach a topic within their own task.
func inputsFeeding(g *graph.Graph, topic graph.Topic) (all []*graph.Input) {
	for _, sub := range g.Subs {
		out := slices.IndexFunc(sub.Outputs, func(o *graph.Output) bool { return o.Topic == topic })
		for _, in := range sub.Inputs {
			if out >= 0 && (in.Outputs == nil || slices.Contains(in.Outputs, out)) {
				all = append(all, in)
			}
		}
	}
	return all
}

// routeTo returns the repartition topics among some inputs, and those that a deploy may have put in
// a row before them. What a writer has sent to one of these topics reaches the inputs in full.
func routeTo(g *graph.Graph, app string, group []Offset, inputs ...*graph.Input) (route meta.Route) {
	before := func(to *graph.Input) []*graph.Input {
		next := meta.RouteOver(to.Topic)
		// An older topic was read without the next one, so those records never reach the inputs.
		return slices.DeleteFunc(writersOf(g, to), func(from *graph.Input) bool {
			topic := from.Full(app)
			return !from.Repartition || slices.ContainsFunc(group, func(o Offset) bool {
				return o.Topic == topic && !next.IsWritten(&o.Committed)
			})
		})
	}
	for _, in := range graph.Walk(before, inputs...) {
		if in.Repartition {
			route = append(route, meta.RouteOver(in.Topic)...)
		}
	}
	return route
}

// writersOf returns the inputs that feed an input, if that is a repartition topic.
func writersOf(g *graph.Graph, in *graph.Input) []*graph.Input {
	if !in.Repartition {
		return nil
	}
	return inputsFeeding(g, in.Topic)
}
