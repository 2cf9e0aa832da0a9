package upgrade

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
func (o *offsetCheck) withoutNewPartitions(ctx context.Context, s suspect) (suspect, error) {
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
		hasRun, wasRead := o.hasTaskRead(s, partition)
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

// hasTaskRead reports whether the task of a partition has committed, and whether with the suspect.
func (o *offsetCheck) hasTaskRead(s suspect, partition int32) (hasRun, hasRead bool) {
	for _, c := range o.past.Task(s.sub, partition) {
		hasRun = hasRun || len(c.Meta.Inputs) > 0
		hasRead = hasRead || slices.Contains(c.Meta.Inputs, meta.NameHash(s.topic))
	}
	return hasRun, hasRead
}

// removedAt returns when the first task ran without an input, or 0. That time holds for all
// partitions, because only one version has tasks at a time.
func (o *offsetCheck) removedAt(s suspect) int64 {
	name := meta.NameHash(s.topic)
	var times []int64
	for _, partition := range s.partitions {
		for _, c := range o.past.Task(s.sub, partition) {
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
func (o *offsetCheck) accumulates(in *graph.Input) bool {
	flow := graph.NewFlow(graph.Parents|graph.Repartitions, o.graph.Subs...)
	needs := flow.Histories(in.Node)
	merges := func(n *graph.Node) bool { return n.Sends == graph.Events && len(n.Parents) > 1 }
	return slices.ContainsFunc(flow.Downstream(nil, in.Node), func(n *graph.Node) bool {
		// After a merge, old records would overwrite the newer rows of another input.
		overwrites := n.ReplacesRows && slices.ContainsFunc(flow.Upstream(nil, n), merges)
		return overwrites || n.WrittenStore != "" && needs[n] == graph.EachRecord
	})
}

// wouldRepeat reports whether an input that comes back would count records from before its removal
// again.
func (o *offsetCheck) wouldRepeat(ctx context.Context, s suspect, partition int32, removedAt int64) (bool, error) {
	if o.graph.IsTable(s.topic) || s.in.IsInternal() || !o.accumulates(s.in) {
		return false, nil
	}
	unread, err := o.past.Beginning(ctx, s.topic, partition, graph.Start{At: removedAt})
	if err != nil {
		return false, err
	}
	first, err := o.past.Beginning(ctx, s.topic, partition, s.in.Start)
	return first < unread, err
}

// replacesInputs reports whether former inputs account for all that a sub-topology without offsets
// has written to its repartition topics.
func (o *offsetCheck) replacesInputs(ctx context.Context, s suspect) (replaces bool, _ error) {
	all, err := o.past.Group(ctx)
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
			if c.Topic == out.Full(o.app) {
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
