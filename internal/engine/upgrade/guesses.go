package upgrade

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// This file has the guesses for offsets that lack a fact: those of earlier releases and of Kafka
// Streams, and those whose metadata had no room. Add none for new offsets: store the fact.

// mayOmitParts reports whether an offset may fail to list a part that its task has written.
func mayOmitParts(m *meta.Meta) bool { return m.Foreign || m.V1 || m.Forgot }

// omitsEmptyPartitions is true for 0.1.0 and Kafka Streams, which commit only what has records.
func omitsEmptyPartitions(m *meta.Meta) bool { return m.V1 || m.Foreign }

// mayHaveStaleCount reports whether 0.5.0 may have committed the TaskCount of a first start again,
// although a repartition topic shows more tasks.
func mayHaveStaleCount(s *graph.Sub) bool {
	return !s.Stateful() && slices.ContainsFunc(s.Inputs, func(in *graph.Input) bool { return in.Repartition })
}

// guessRanWith is RanWith for a user's topic with these offsets, which show n partitions. A later
// one was read too if it had a task, and that has not committed without it.
func (x *Starts) guessRanWith(ctx context.Context, s *graph.Sub, in *graph.Input, offsets []meta.Committed, n int32) (
	int32, error) {
	if slices.ContainsFunc(offsets, func(c meta.Committed) bool { return c.Next >= 0 && c.Meta.V1 }) {
		return x.stateCount(s, in), nil
	}
	most := min(int32(len(offsets)), x.guessTasks(s))
	if n == 0 || n >= most {
		return n, nil
	}
	group, err := x.past.Group(ctx)
	first := slices.IndexFunc(offsets, func(c meta.Committed) bool { return c.Next >= 0 })
	isOfTask := func(o Offset) bool { // Inputs names a match by its anchor
		return o.Partition == n && (slices.Equal(o.Meta.Inputs, offsets[first].Meta.Inputs) ||
			slices.Contains(o.Meta.Inputs, meta.NameHash(in.Name)))
	}
	for n < most && !slices.ContainsFunc(group, isOfTask) {
		n++
	}
	return n, err
}

// guessTasks returns how many tasks a sub-topology had; 0 if it has no internal topic that tells.
func (x *Starts) guessTasks(s *graph.Sub) (n int32) {
	for _, in := range s.Inputs {
		if in.Repartition {
			n = max(n, x.count(in.Full(x.app)))
		}
	}
	for _, d := range s.Stores {
		if d.Source == "" {
			n = max(n, x.count(graph.Changelog(x.app, d)))
		}
	}
	return n
}
