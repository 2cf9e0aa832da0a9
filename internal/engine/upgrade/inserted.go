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
// come in any order. This file has the rules for the states between; findFormerInput uses them too.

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
	wasWrittenElsewhere := func(out *graph.Output) bool {
		return out.Repartition && slices.ContainsFunc(group, func(c Offset) bool {
			part := c.Meta.Part(meta.NameHash(out.Full("")))
			// Under at-least-once, the new topic has records before a commit leaves the part behind.
			return part != nil && (c.Behind(part) || o.isReadWithout(c.Topic, out))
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
func isNewToWriter(o *graph.Output, writer []meta.Committed) (isNew bool) {
	for _, c := range writer {
		if mayOmitParts(&c.Meta) || c.Meta.Part(meta.NameHash(o.Full(""))) != nil {
			return false
		}
		_, hasFed := c.InsertedSince(o)
		isNew = isNew || c.Known && (hasFed || len(o.Fills) == 0)
	}
	return isNew
}

// InputBefore returns the user's topic that has fed the stores of a repartition topic directly. It
// returns nil if there is none, and once a writer has committed: the clocks of its offsets could
// then make the records in the new topic late. It needs the offsets of all inputs.
func (x *Starts) InputBefore(s *graph.Sub, in *graph.Input) *graph.Input {
	feeders := inputsFeeding(x.graph, in.Topic)
	if len(feeders) != 1 || feeders[0].IsInternal() {
		return nil
	}
	offsets := x.ofTopic(x.past.At, feeders[0])
	hasFedStores := slices.ContainsFunc(in.Stores, func(slot int) bool { return lists(offsets, s.Stores[slot].Full()) })
	if !hasFedStores || lists(offsets, in.Full("")) {
		return nil
	}
	return feeders[0]
}

func lists(offsets []meta.Committed, part string) bool {
	return slices.ContainsFunc(offsets, func(c meta.Committed) bool { return c.Meta.Part(meta.NameHash(part)) != nil })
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

// InTransit returns the entries of stores that are complete although their offsets say that they
// were left behind: their writer has committed, and the reader of that partition has not.
func InTransit(g *graph.Graph, app string, group []Offset) (parts []meta.Part) {
	isCommitted := make(map[partitionKey]bool)
	for i := range group {
		isCommitted[partitionKey{group[i].Topic, group[i].Partition}] = true
	}
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			chain := insertedChain(g, app, group, in)
			for i := 0; in.Repartition && i < len(group); i++ {
				writer := &group[i]
				if isCommitted[partitionKey{in.Full(app), writer.Partition}] || !hasWrittenAny(&writer.Committed, chain) {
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

// hasWritten reports whether an input is a repartition topic with all results up to an offset.
func hasWritten(c *meta.Committed, in *graph.Input) bool {
	topic := c.Meta.Part(meta.NameHash(in.Full("")))
	return in.Repartition && topic != nil && !c.Behind(topic)
}

func hasWrittenAny(c *meta.Committed, topics []*graph.Input) bool {
	return slices.ContainsFunc(topics, func(in *graph.Input) bool { return hasWritten(c, in) })
}

// insertedChain returns some inputs, and the repartition topics that a deploy may have put in a row
// before them. What a writer has sent to one of these topics reaches the inputs in full.
func insertedChain(g *graph.Graph, app string, group []Offset, inputs ...*graph.Input) []*graph.Input {
	return graph.Walk(func(to *graph.Input) []*graph.Input {
		// An older topic was read without the next one, so those records never reach the inputs.
		return slices.DeleteFunc(writersOf(g, to), func(from *graph.Input) bool {
			topic := from.Full(app)
			return !from.Repartition || slices.ContainsFunc(group, func(o Offset) bool {
				return o.Topic == topic && !hasWritten(&o.Committed, to)
			})
		})
	}, inputs...)
}

// writersOf returns the inputs that feed an input, if that is a repartition topic.
func writersOf(g *graph.Graph, in *graph.Input) []*graph.Input {
	if !in.Repartition {
		return nil
	}
	return inputsFeeding(g, in.Topic)
}

// Handover returns the offset of an input for a command that commits in place of the task. If a
// deploy has begun and the task has yet to commit, Meta has the clocks that the task would take
// over from other offsets. The command's commit hides those from the task. isEmpty says that no
// partition of the input has unread records.
func (x *Starts) Handover(ctx context.Context, s *graph.Sub, in *graph.Input, partition int32, isEmpty bool) (
	meta.Committed, error) {
	c := x.past.At(in.Full(x.app), partition)
	if c.Next >= 0 {
		return c, nil
	}
	group, err := x.past.Group(ctx)
	if err != nil {
		return c, err
	}
	// Until some task has committed, no start has accepted the build.
	chain := insertedChain(x.graph, x.app, group, in)
	isDeploying := in.Repartition && len(InTransit(x.graph, x.app, group)) > 0
	hasBegun := isDeploying || slices.ContainsFunc(group, func(o Offset) bool {
		return o.Topic == in.Full(x.app) || hasWrittenAny(&o.Committed, chain)
	})
	if !hasBegun {
		return c, nil
	}
	former, err := x.Clocks(ctx, s, partition)
	for _, p := range former.Parts {
		// Otherwise a build that moves the store here from another input would pass for the saved one.
		if x.leadsToStore(group, chain, p.Name) || isDeploying && x.isYetToHandOver(group, in, p.Name, isEmpty) {
			p.Left = -1
			c.Meta.Parts = append(c.Meta.Parts, p)
		}
	}
	c.Meta.Marks = x.handedMarks(s, in, former.Clocks)
	return c, err
}

// leadsToStore reports whether the offsets show that a store belongs downstream of chain[0].
func (x *Starts) leadsToStore(group []Offset, chain []*graph.Input, store uint32) bool {
	return slices.ContainsFunc(group, func(o Offset) bool {
		part := o.Meta.Part(store)
		hasHandedOver := part != nil && part.Left >= 0 && hasWrittenAny(&o.Committed, chain)
		return hasHandedOver || part != nil && o.Topic == chain[0].Full(x.app)
	})
}

// isYetToHandOver reports whether a store is complete at an offset upstream of an input. A writer
// leaves the store behind only when it has taken a record.
func (x *Starts) isYetToHandOver(group []Offset, in *graph.Input, store uint32, isEmpty bool) bool {
	upstream := graph.Walk(func(to *graph.Input) []*graph.Input { return writersOf(x.graph, to) }, in)[1:]
	return slices.ContainsFunc(group, func(o Offset) bool {
		part := o.Meta.Part(store)
		isUpstream := slices.ContainsFunc(upstream, func(from *graph.Input) bool { return from.Full(x.app) == o.Topic })
		// A writer may have fed both the store and the topic, whose records would then count twice.
		mayRepeat := !isEmpty && hasWritten(&o.Committed, in)
		return isUpstream && part != nil && !o.Behind(part) && !mayRepeat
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
