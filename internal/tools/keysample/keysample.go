// Package keysample reads some keys of an application's inputs, and says whether they lie in the
// partitions that the topology expects. A sample gives notices, and never a refusal. The command
// doctor lists an input that gave no key, or was left out, as unchecked.
package keysample

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state/span"
)

const (
	perPartition   = 100 // offsets at the end of a partition, and at its beginning if that is unread
	mostPartitions = 16
	within         = 30 * time.Second // for all topics
)

// Seen says what a sample has covered.
type Seen struct {
	Keys  int
	Empty []string // inputs that gave no key
	Own   []string // inputs that were left out, because their partitioner is not known
}

// Notices returns a notice for each input with keys in wrong partitions. It samples the inputs
// whose keys must meet state, unless a function of the user partitions them. The error names an
// input that could not be sampled.
func Notices(ctx context.Context, c *cluster.Cluster) (all []notice.Notice, seen Seen, err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	committed, err := c.Committed(ctx, false)
	if err != nil {
		return nil, seen, err
	}
	for _, s := range c.Resolved().Subs {
		for i, in := range s.Inputs {
			if !in.ChecksPartitions || in.IsInternal() || c.Topics.Count(in.Name) == 1 {
				continue
			}
			if in.HasPartitioner || in.Node.Placing == nil {
				seen.Own = append(seen.Own, in.Name)
				continue
			}
			if c.Topics.Count(in.Name) < 1 { // it does not exist
				seen.Empty = append(seen.Empty, in.Name)
				continue
			}
			placing := in.Node.Placing(c.Application)
			x := sample{tail: span.TailOf(placing.Own), partitions: c.Topics.Count(in.Name),
				PartitionCheck: keycheck.PartitionCheck{Topic: in.Name, Hash: placing.Hash, HasRows: in.HasRows,
					With: peers(c.Application, s, i)}}
			if e := x.read(ctx, c, committed); e != nil {
				err = cmp.Or(err, fmt.Errorf("sample the keys of %s: %w", in.Name, e))
			} else if x.keys == 0 {
				seen.Empty = append(seen.Empty, in.Name)
			}
			if seen.Keys += x.keys; x.Misplaced > 0 {
				all = append(all,
					notice.Notice{Kind: notice.Keys, Subject: "topic " + x.Topic, Problem: x.Problem(), Remedy: x.Remedy()})
			}
		}
	}
	return all, seen, err
}

// peers returns the topics that an input is joined with.
func peers(app string, s *graph.Sub, input int) (topics []string) {
	for _, group := range s.Copartitioned {
		for _, i := range group.Inputs {
			name := s.Inputs[i].Full(app)
			if i != input && slices.Contains(group.Inputs, input) && !slices.Contains(topics, name) {
				topics = append(topics, name)
			}
		}
	}
	return topics
}

type sample struct {
	keycheck.PartitionCheck
	tail       int // bytes at the end of a key that are not hashed
	partitions int32
	keys       int
}

func (x *sample) read(ctx context.Context, c *cluster.Cluster, committed cluster.GroupOffsets) error {
	ranges, err := c.Ranges(ctx, cluster.Stable, x.Topic)
	if err != nil {
		return err
	}
	ranges = slices.DeleteFunc(ranges, func(r changelog.Range) bool { return r.From >= r.End })
	for _, r := range ranges[:min(len(ranges), mostPartitions)] {
		first, last := r, r
		last.From = max(r.From, r.End-perPartition)
		if first.End = min(r.From+perPartition, last.From); committed.At(r.Topic, r.Partition).Next > r.From {
			first.End = first.From
		}
		for _, part := range []changelog.Range{first, last} {
			if part.From >= part.End {
				continue
			}
			err := c.Read(ctx, part, func(record changelog.Record) error {
				x.count(r.Partition, record)
				return nil
			})
			if err != nil && !errors.Is(err, changelog.ErrTruncated) { // retention was faster
				return err
			}
		}
	}
	return nil
}

func (x *sample) count(partition int32, r changelog.Record) {
	if r.Key == nil {
		return
	}
	x.keys++
	hashed := r.Key[:max(0, len(r.Key)-x.tail)]
	expected := x.Hash.Partition(hashed, x.partitions)
	readable := func() string { return keycheck.Readable(string(r.Key)) }
	x.Count(hashed, x.partitions, partition, expected, r.Offset, readable)
}
