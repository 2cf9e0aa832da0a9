package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
)

// Offsets are the committed offsets of inputs, with their metadata.
type Offsets struct {
	c  *Cluster
	by map[exactlyonce.TopicPartition]meta.Committed

	// These are answers for package upgrade. Each is nil until it is asked for.
	group  []upgrade.Offset
	ends   *logEnds
	unread []upgrade.Unread
}

// Offsets reads the committed offsets of all inputs. With stable it waits for open transactions.
func (c *Cluster) Offsets(ctx context.Context, stable bool) (*Offsets, error) {
	if stable {
		// No transaction is fenced: an open one may belong to another instance that runs.
		got, err := exactlyonce.StableOffsets(ctx, c.Client, c.Application, c.inputPartitions(),
			exactlyonce.StableOptions{TopicID: c.Topics.ID})
		if err != nil {
			return nil, err
		}
		return c.newOffsets(ctx, got)
	}
	got, err := c.groupOffsets(ctx, false)
	if err != nil {
		return nil, err
	}
	return c.inputOffsets(ctx, got)
}

func (c *Cluster) inputPartitions() []exactlyonce.TopicPartition {
	var parts []exactlyonce.TopicPartition
	for _, i := range c.Resolved().Inputs() {
		topic := i.Full(c.Application)
		if c.Topics.IsMissing(topic) {
			continue
		}
		for p := range c.Topics.Count(topic) {
			parts = append(parts, exactlyonce.TopicPartition{Topic: topic, Partition: p})
		}
	}
	return parts
}

// inputOffsets selects the offsets of the inputs from those of the group.
func (c *Cluster) inputOffsets(ctx context.Context, got GroupOffsets) (*Offsets, error) {
	parts := c.inputPartitions()
	found := make(map[exactlyonce.TopicPartition]exactlyonce.CommittedOffset, len(parts))
	for _, tp := range parts {
		o := got.At(tp.Topic, tp.Partition)
		if o.Err != nil {
			return nil, o.Err
		}
		found[tp] = exactlyonce.CommittedOffset{Offset: o.Next, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata}
	}
	return c.newOffsets(ctx, found)
}

// newOffsets decodes committed offsets. It fails if only a later release can read one of them.
func (c *Cluster) newOffsets(
	ctx context.Context, offsets map[exactlyonce.TopicPartition]exactlyonce.CommittedOffset,
) (*Offsets, error) {
	o := &Offsets{c: c, by: make(map[exactlyonce.TopicPartition]meta.Committed, len(offsets))}
	for tp, c := range offsets {
		if o.by[tp] = committedOf(c); o.by[tp].Known {
			err := cmp.Or(lockError(o.by[tp].Meta), o.c.resetError(tp.Topic, o.by[tp]))
			if err != nil && !o.c.IsReadOnly {
				return nil, err
			}
			if m := o.by[tp].Meta; m.IsOfFormerTopic(o.c.Topics.ID(tp.Topic)) {
				o.by[tp] = notCommitted
			}
			continue
		}
		if _, err := meta.DecodeMeta(c.Metadata); errors.Is(err, meta.ErrNewer) {
			return nil, fmt.Errorf("%w: the committed offset of %s/%d was %w", upgrade.ErrIncompatible, tp.Topic,
				tp.Partition, err)
		}
	}
	err := c.Retry(ctx, "former sorting topics", func() error { return o.dropDrainedTopics(ctx) })
	if err != nil {
		return nil, err
	}
	return o, nil
}

// committedOf decodes the metadata of a committed offset.
func committedOf(c exactlyonce.CommittedOffset) meta.Committed {
	out := meta.Committed{Next: c.Offset, LeaderEpoch: c.LeaderEpoch, Meta: meta.Meta{PartitionTime: -1}}
	if m, err := meta.DecodeMeta(c.Metadata); err == nil && c.Offset >= 0 {
		out.Known, out.Meta = true, m
	}
	if out.Moved() {
		out.Meta.ForgetPlaces()
	}
	return out
}

// groupOffsets is FetchCommitted for the application. It waits for the coordinator, but not for a
// single partition.
func (c *Cluster) groupOffsets(ctx context.Context, stable bool) (got GroupOffsets, err error) {
	err = c.Retry(ctx, "committed offsets", func() error {
		got, err = c.FetchCommitted(ctx, c.Application, stable)
		return err
	})
	return got, err
}

// At returns what is committed for a partition of an input.
func (o *Offsets) At(topic string, partition int32) meta.Committed {
	if c, ok := o.by[exactlyonce.TopicPartition{Topic: topic, Partition: partition}]; ok {
		return c
	}
	return meta.NotCommitted()
}

// Task returns the committed offsets of a task's inputs, by index of the input.
func (o *Offsets) Task(s *graph.Sub, partition int32) []meta.Committed {
	return upgrade.TaskOffsets(o.At, o.c.Application, s, partition)
}
