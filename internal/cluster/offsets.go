package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/state"
)

// Offsets are the committed offsets of inputs, with their metadata.
type Offsets struct {
	c  *Cluster
	by map[exactlyonce.TopicPartition]meta.Committed
	// read has the inputs that each sub-topology has read before, by NameHash. A sub-topology is
	// missing if that is not known.
	read   map[*graph.Sub]map[uint32]bool
	ends   *logEnds
	unread []upgrade.Unread // the result of Unread; nil before the first call
}

var _ upgrade.Past = (*Offsets)(nil)

// Offsets reads the committed offsets of all inputs. With stable it waits for open transactions.
func (c *Cluster) Offsets(ctx context.Context, stable bool) (*Offsets, error) {
	if stable {
		// No transaction is fenced: an open one may belong to another instance that runs.
		got, err := exactlyonce.StableOffsets(ctx, c.Client, c.Application, c.inputPartitions(),
			exactlyonce.StableOptions{TopicID: c.Topics.ID})
		if err != nil {
			return nil, err
		}
		return c.newOffsets(got)
	}
	got, err := c.groupOffsets(ctx, false)
	if err != nil {
		return nil, err
	}
	return c.inputOffsets(got)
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
func (c *Cluster) inputOffsets(got GroupOffsets) (*Offsets, error) {
	parts := c.inputPartitions()
	found := make(map[exactlyonce.TopicPartition]exactlyonce.CommittedOffset, len(parts))
	for _, tp := range parts {
		o := got.At(tp.Topic, tp.Partition)
		if o.Err != nil {
			return nil, o.Err
		}
		found[tp] = exactlyonce.CommittedOffset{Offset: o.Next, LeaderEpoch: o.LeaderEpoch, Metadata: o.Metadata}
	}
	return c.newOffsets(found)
}

// newOffsets decodes committed offsets. It fails if only a later release can read one of them.
func (c *Cluster) newOffsets(offsets map[exactlyonce.TopicPartition]exactlyonce.CommittedOffset) (*Offsets, error) {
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
	return o, nil
}

// findRead fills read.
func (o *Offsets) findRead() {
	o.read = make(map[*graph.Sub]map[uint32]bool)
	for _, s := range o.c.Resolved().Subs {
		for partition := range o.c.Topics.Tasks(s) {
			for _, c := range o.Task(s, partition) {
				if !c.Known || c.Meta.Foreign {
					continue
				}
				if o.read[s] == nil {
					o.read[s] = make(map[uint32]bool)
				}
				for _, h := range c.Meta.Inputs {
					o.read[s][h] = true
				}
			}
		}
	}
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
	return meta.Committed{Next: -1, LeaderEpoch: -1}
}

// Task implements upgrade.Past.
func (o *Offsets) Task(s *graph.Sub, partition int32) []meta.Committed {
	out := make([]meta.Committed, len(s.Inputs))
	for i, input := range s.Inputs {
		out[i] = o.At(input.Full(o.c.Application), partition)
		out[i].Meta = out[i].Meta.ForInput(s, input)
	}
	return out
}

// All implements upgrade.Past.
func (o *Offsets) All(ctx context.Context) (out []meta.Committed, err error) {
	got, err := o.c.Committed(ctx, false)
	for _, c := range got {
		out = append(out, c.Committed)
	}
	return out, err
}

// Parts implements upgrade.Past.
func (o *Offsets) Parts(ctx context.Context, s *graph.Sub, partition int32, asked func(name uint32) bool) (
	out []meta.Part, err error) {
	find := func(c Offset) []meta.Part {
		return slices.DeleteFunc(c.Meta.Parts, func(p meta.Part) bool { return !asked(p.Name) })
	}
	var inputs []string
	for _, in := range s.Inputs {
		inputs = append(inputs, in.Full(o.c.Application))
	}
	for _, in := range o.c.Resolved().Sub(s.ID).Inputs {
		if in.IsMatch() { // s lacks them if it is that of a standby
			inputs = append(inputs, in.Name)
		}
	}
	former, err := o.c.Committed(ctx, false)
	former = slices.DeleteFunc(former, func(c Offset) bool {
		return c.Partition != partition || slices.Contains(inputs, c.Topic) || len(find(c)) == 0
	})
	if err != nil || len(former) == 0 {
		return nil, err
	}
	// The answer says which offsets open transactions hold, but not what these offsets list.
	stable, err := o.c.groupOffsets(ctx, true)
	if err != nil {
		return nil, err
	}
	for _, c := range former {
		if c = stable.At(c.Topic, partition); c.Err != nil {
			return nil, c.Err
		}
		out = append(out, find(c)...)
	}
	return out, nil
}

// Log implements upgrade.Past.
func (o *Offsets) Log(d *state.Decl) uint16 {
	return meta.LogHash(o.c.Topics.ID(graph.LogTopic(o.c.Application, d)))
}

// HasRecord implements upgrade.Past.
func (o *Offsets) HasRecord(ctx context.Context, d *state.Decl, partition int32) (bool, error) {
	return o.hasRecord(ctx, graph.LogTopic(o.c.Application, d), []int32{partition})
}

// OfTask returns the past for the comparison of one task. At a first start, it spares each task a
// list of the ends of all others.
func (o *Offsets) OfTask() upgrade.Past { return taskPast{o} }

type taskPast struct{ *Offsets }

func (p taskPast) HasRecord(ctx context.Context, d *state.Decl, partition int32) (bool, error) {
	if p.c.stableEnd(ctx, graph.LogTopic(p.c.Application, d), partition) == 0 {
		return false, nil
	}
	return p.Offsets.HasRecord(ctx, d, partition)
}

// Used implements upgrade.Past.
func (o *Offsets) Used(ctx context.Context, out *graph.Output) (bool, error) {
	return o.wasUsed(ctx, out.Full(o.c.Application))
}

// Changelogs implements upgrade.Past.
func (o *Offsets) Changelogs(ctx context.Context) (names []string, err error) {
	topics, err := o.c.Admin.ListTopics(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for changelogs of stores that are gone: %w", err)
	}
	for _, topic := range topics.Names() {
		name, ours := strings.CutPrefix(topic, o.c.Application+"-")
		if name, ok := strings.CutSuffix(name, "-changelog"); ok && ours {
			names = append(names, name)
		}
	}
	return names, nil
}
