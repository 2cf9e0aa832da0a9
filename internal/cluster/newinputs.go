package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// An input without offsets is either new, or has lost them. The offsets of the other inputs tell
// which: each lists all inputs of its task, and has the time at which a former one was removed.

// withoutNewPartitions takes the partitions that no task has read from a suspect without offsets.
func (o *Offsets) withoutNewPartitions(ctx context.Context, s suspect) (suspect, error) {
	name := meta.NameHash(s.topic)
	if o.read[s.sub] == nil {
		isNew, err := o.replacesInputs(ctx, s)
		if isNew {
			s.partitions = nil
		}
		return s, err
	}
	var lost []int32
	removedAt, isListed := o.removedAt(s), false
	for _, partition := range s.partitions {
		// Tasks commit a new input one by one, so the offsets of the same task decide.
		hasRun, wasRead := false, false
		for _, c := range o.Task(s.sub, partition) {
			hasRun = hasRun || len(c.Meta.Inputs) > 0
			wasRead = wasRead || slices.Contains(c.Meta.Inputs, name)
		}
		if !hasRun {
			wasRead = o.read[s.sub][name]
		}
		isListed = isListed || wasRead
		if hasRun && !wasRead && removedAt > 0 {
			var err error
			wasRead, err = o.wouldRepeat(ctx, s, partition, removedAt)
			if err != nil {
				return s, err
			}
		}
		if wasRead {
			lost = append(lost, partition)
		}
	}
	if len(lost) > 0 {
		o.read[s.sub][name] = true // no offset lists an input that comes back
	}
	s.partitions, s.wasRemoved = lost, !isListed
	if s.wasRemoved {
		// A start position in whole seconds would be before the removal, and be refused again.
		s.why = "there are no committed offsets since it was removed at " +
			time.UnixMilli(removedAt).UTC().Format(time.RFC3339Nano)
	}
	return s, nil
}

// removedAt returns when the first task ran without an input, or 0. That time holds for all
// partitions, because only one version has tasks at a time.
func (o *Offsets) removedAt(s suspect) int64 {
	name := meta.NameHash(s.topic)
	var times []int64
	for _, partition := range s.partitions {
		for _, c := range o.Task(s.sub, partition) {
			if at, ok := c.Meta.Clocks[meta.RemovedClock(name)]; ok {
				times = append(times, at)
			}
		}
	}
	if len(times) == 0 {
		return 0
	}
	return slices.Min(times)
}

// accumulates reports whether a store would count the records of an input twice. A table would not,
// because its rows replace themselves.
func (o *Offsets) accumulates(in *graph.Input) bool {
	flow := graph.NewFlow(graph.Parents|graph.Repartitions, o.c.Resolved().Subs...)
	replaces := func(n *graph.Node) bool {
		// After a merge, old records would overwrite the newer rows of another input.
		isMerged := slices.ContainsFunc(flow.Upstream(nil, n), func(x *graph.Node) bool { return len(flow.Before[x]) > 1 })
		return n.ReplacesRows && !isMerged
	}
	reached := flow.Downstream(replaces, in.Node)
	return slices.ContainsFunc(reached, func(n *graph.Node) bool { return n.WrittenStore != "" && !replaces(n) })
}

// wouldRepeat reports whether an input that comes back would count records from before its removal
// again.
func (o *Offsets) wouldRepeat(ctx context.Context, s suspect, partition int32, removedAt int64) (bool, error) {
	i := slices.IndexFunc(s.sub.Inputs, func(in *graph.Input) bool { return in.Full(o.c.Application) == s.topic })
	if o.c.IsTable(s.topic) || s.sub.Inputs[i].IsInternal() || !o.accumulates(s.sub.Inputs[i]) {
		return false, nil
	}
	unread, err := o.c.Beginning(ctx, s.topic, partition, graph.Start{At: removedAt})
	if err != nil {
		return false, err
	}
	first, err := o.c.Beginning(ctx, s.topic, partition, s.sub.Inputs[i].Start)
	return first < unread, err
}

// replacesInputs reports whether former inputs account for all that a sub-topology without offsets
// has written to its repartition topics.
func (o *Offsets) replacesInputs(ctx context.Context, s suspect) (replaces bool, _ error) {
	all, err := o.c.Committed(ctx, false)
	if err != nil {
		return false, fmt.Errorf("look for former inputs: %w", err)
	}
	for _, out := range s.sub.Outputs {
		if !out.Repartition {
			continue
		}
		written, read := int64(-1), int64(-1) // the newest event times
		for _, c := range all {
			if slices.Contains(c.Meta.Inputs, meta.NameHash(s.topic)) {
				return false, nil
			}
			if p := c.Meta.Part(meta.NameHash(out.Full(""))); p != nil && !c.Behind(p) {
				written = max(written, c.Meta.PartitionTime)
			}
			if c.Topic == out.Full(o.c.Application) {
				read = max(read, c.Meta.PartitionTime)
			}
		}
		// The offsets of a former input stay for days. They must not hide that its successor has run.
		if read > written {
			return false, nil
		}
		replaces = replaces || written >= 0
	}
	return replaces, nil
}

// isInserted reports whether a deploy has put a repartition topic upstream of operators that ran in
// the task of its writer before, and no task has read it yet. The writer commits while the readers
// still restore, so the state downstream is not from this topic.
func (o *Offsets) isInserted(ctx context.Context, s suspect) (bool, error) {
	if o.read[s.sub] != nil {
		return false, nil
	}
	ends, err := o.internalEnds(ctx)
	if err != nil {
		return false, err
	}
	for _, partition := range s.partitions {
		if start, _ := ends.start.At(s.topic, partition); start > 0 { // only records that were read are deleted
			return false, nil
		}
	}
	all, err := o.c.Committed(ctx, false)
	wasWrittenElsewhere := func(out *graph.Output) bool {
		return out.Repartition && slices.ContainsFunc(all, func(c Offset) bool {
			part := c.Meta.Part(meta.NameHash(out.Full("")))
			// Under at-least-once, the new topic has records before a commit leaves the part behind.
			return part != nil && (c.Behind(part) || o.isReadWithout(c.Topic, out))
		})
	}
	return slices.ContainsFunc(s.sub.Outputs, wasWrittenElsewhere), err
}

// isReadWithout reports whether a topic is read by a sub-topology that does not write an output.
func (o *Offsets) isReadWithout(topic string, out *graph.Output) bool {
	isTopic := func(in *graph.Input) bool { return in.Full(o.c.Application) == topic }
	isOutput := func(other *graph.Output) bool { return other.Full("") == out.Full("") }
	return slices.ContainsFunc(o.c.Resolved().Subs, func(s *graph.Sub) bool {
		return slices.ContainsFunc(s.Inputs, isTopic) && !slices.ContainsFunc(s.Outputs, isOutput)
	})
}
