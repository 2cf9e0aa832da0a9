package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Resolved returns the graph with the topics that its patterns read now.
func (c *Cluster) Resolved() *graph.Graph {
	if g := c.resolved.Load(); g != nil {
		return g
	}
	return c.Graph
}

// Resolve sets the topics that patterns read. One goroutine at a time may call it.
func (c *Cluster) Resolve(matches []graph.Match) {
	t := c.Topics
	t.mu.Lock()
	for _, m := range matches {
		t.counts[m.Topic], t.ids[m.Topic] = m.Partitions, m.ID
	}
	t.mu.Unlock()
	c.resolved.Store(c.Resolved().Resolve(matches))
}

// Found is what a broker says about a topic.
type Found struct {
	Name       string
	ID         [16]byte
	Partitions int32
	HasLeaders bool
	IsDenied   bool // the application may describe the topic, but not read it
}

// Find returns those of some topics that exist. For nil it returns all topics, without IsDenied.
func (c *Cluster) Find(ctx context.Context, names []string) (out []Found, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = names != nil
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return nil, fmt.Errorf("look for topics that match a pattern: %w", err)
	}
	const describe, read = 1 << kmsg.ACLOperationDescribe, 1 << kmsg.ACLOperationRead
	lacksLeader := func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }
	for _, t := range resp.Topics {
		if t.Topic != nil && len(t.Partitions) > 0 {
			out = append(out, Found{Name: *t.Topic, ID: t.TopicID,
				Partitions: cmp.Or(Pinned(ctx, *t.Topic), int32(len(t.Partitions))),
				HasLeaders: !slices.ContainsFunc(t.Partitions, lacksLeader),
				IsDenied:   t.AuthorizedOperations&(describe|read) == describe})
		}
	}
	return out, nil
}

// Confirm returns an error for which IsGone holds unless all matches of s still have their ids.
func (c *Cluster) Confirm(ctx context.Context, s *graph.Sub) error {
	ids := make(map[string][16]byte)
	for _, in := range s.Inputs {
		if in.IsMatch() {
			ids[in.Name] = in.Match.ID
		}
	}
	if len(ids) == 0 {
		return nil
	}
	found, err := c.Find(ctx, slices.Collect(maps.Keys(ids)))
	for _, f := range found {
		if ids[f.Name] == f.ID {
			delete(ids, f.Name)
		}
	}
	if err == nil && len(ids) > 0 {
		return fmt.Errorf("look up the topics %v: %w", slices.Sorted(maps.Keys(ids)), kerr.UnknownTopicID)
	}
	return err
}

// mayLackOffsets reports whether it is no sign of harm if an input of s has no committed offsets. A
// match may be new. So may an anchor, as long as the offsets of its matches are there.
func (o *Offsets) mayLackOffsets(s *graph.Sub, in *graph.Input) bool {
	return in.IsMatch() || slices.ContainsFunc(o.ofMatches(s, in), func(c meta.Committed) bool { return c.Known })
}
