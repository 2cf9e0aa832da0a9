package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Offset is what a group has committed for a partition.
type Offset struct {
	Topic     string
	Partition int32
	meta.Committed
	Metadata string // what Meta was decoded from
	Stamped  string // Metadata with the stamp of its transaction
	// Err says why the offset is not known. Next is -1 then.
	Err error
}

// GroupOffsets are sorted by topic and partition. They lack deleted topics.
type GroupOffsets []Offset

// NewestTime returns the largest event time in ms that was committed for a topic, or -1.
func (g GroupOffsets) NewestTime(topic string) int64 {
	newest := int64(-1)
	for _, o := range g {
		if o.Topic == topic {
			newest = max(newest, o.Meta.PartitionTime)
		}
	}
	return newest
}

// FetchCommitted asks once for all offsets of a group. A group that does not exist has none. With
// stable, an offset that an open transaction holds has the error kerr.UnstableOffsetCommit.
func (c *Cluster) FetchCommitted(ctx context.Context, group string, stable bool) (all GroupOffsets, _ error) {
	if stable {
		ctx = kadm.RequireStable(ctx)
	}
	got, err := c.Admin.FetchOffsets(ctx, group)
	if lacksName(got) {
		return nil, GroupError("read the committed offsets of", group, errUnnamedTopic)
	}
	delete(got, "")
	for _, r := range got.Sorted() {
		if IsGone(r.Err) || r.Err == nil && r.At < 0 {
			continue
		}
		o := Offset{Topic: r.Topic, Partition: r.Partition, Committed: notCommitted}
		if r.Err != nil {
			o.Err = fmt.Errorf("read the offset of %s/%d that group %s has committed: %w", r.Topic, r.Partition, group, r.Err)
		} else {
			o.Metadata, o.Stamped = exactlyonce.SplitMetadata(r.Metadata), r.Metadata
			o.Committed = committedOf(exactlyonce.CommittedOffset{Offset: r.At, LeaderEpoch: r.LeaderEpoch,
				Metadata: o.Metadata})
		}
		all = append(all, o)
	}
	return all, GroupError("read the committed offsets of", group, err)
}

// lacksName reports whether the client has found no name for a topic's id. It looks in a cache that
// its other requests prune, and reports a miss as if the topic were deleted. One that is has no id.
func lacksName(got kadm.OffsetResponses) bool {
	for _, r := range got[""] {
		if r.TopicID != (kadm.TopicID{}) {
			return true
		}
	}
	return false
}

var errUnnamedTopic = fmt.Errorf("the name of a topic could not be looked up: %w", kerr.LeaderNotAvailable)

var notCommitted = committedOf(exactlyonce.CommittedOffset{Offset: -1, LeaderEpoch: -1})

// At returns the offset of a partition. Its Next is -1 if none is committed.
func (g GroupOffsets) At(topic string, p int32) Offset {
	none := Offset{Topic: topic, Partition: p, Committed: notCommitted}
	if i, ok := slices.BinarySearchFunc(g, none, func(a, b Offset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}); ok {
		return g[i]
	}
	return none
}

// Topics returns the topics that have offsets, sorted.
func (g GroupOffsets) Topics() (all []string) {
	for _, o := range g {
		all = append(all, o.Topic)
	}
	return slices.Compact(all)
}

// Err returns the first error of a partition.
func (g GroupOffsets) Err() error {
	if i := slices.IndexFunc(g, func(o Offset) bool { return o.Err != nil }); i >= 0 {
		return g[i].Err
	}
	return nil
}

// Committed returns all offsets of the application, or an error. With stable it waits up to a
// minute for a moment at which no transaction holds one.
func (c *Cluster) Committed(ctx context.Context, stable bool) (GroupOffsets, error) {
	return c.CommittedBy(ctx, c.Application, stable, c.Retries("committed offsets"))
}

// CommittedBy is Committed for any group, and with any time limit.
func (c *Cluster) CommittedBy(ctx context.Context, group string, stable bool, p retry.Policy) (all GroupOffsets,
	err error) {
	err = p.Do(ctx, func() error {
		all, err = c.FetchCommitted(ctx, group, stable)
		return cmp.Or(err, all.Err())
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// TopicsOfGroups returns, by group, the topics that have offsets. It leaves out the groups for
// which it gets no answer.
func (c *Cluster) TopicsOfGroups(ctx context.Context, groups []string) map[string][]string {
	out := make(map[string][]string)
	for group, r := range c.Admin.FetchManyOffsets(ctx, groups...) {
		if !lacksName(r.Fetched) {
			out[group] = r.Fetched.Partitions().Topics()
		} else if all, err := c.CommittedBy(ctx, group, false, c.Retries("committed offsets")); err == nil {
			out[group] = all.Topics()
		}
	}
	return out
}

// GroupError explains the error of a request about a group. It is nil if there is no such group.
func GroupError(doing, group string, err error) error {
	switch {
	case err == nil || errors.Is(err, kerr.GroupIDNotFound):
		return nil
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return fmt.Errorf("%s group %s: %w; grant DESCRIBE on the group", doing, group, err)
	}
	return fmt.Errorf("%s group %s: %w", doing, group, err)
}
