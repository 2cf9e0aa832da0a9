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

// FitToMatches lets internal topics take records as large as some topics of patterns do. It returns
// those that should be tried again, because the broker does not know them yet.
func (c *Cluster) FitToMatches(ctx context.Context, names []string) (again []string, err error) {
	var internal []string
	for _, s := range c.carriers() {
		internal = append(internal, s.Name)
	}
	if len(names) == 0 || len(internal) == 0 {
		return nil, nil
	}
	found, err := readSomeSettings(ctx, c.Client, []string{maxMessageBytes}, names) // there may be thousands
	if err != nil && !IsDenied(err) {
		return nil, fmt.Errorf("look up max.message.bytes of the topics that match a pattern: %w", err)
	}
	input, limit := "", int32(0)
	for _, name := range names {
		s := found[name]
		if IsTemporary(s.Err) {
			again = append(again, name)
		} else if s.Err != nil {
			c.Log.Warn("cannot look up max.message.bytes of an input, so internal topics may refuse its largest records; "+
				"grant DESCRIBE_CONFIGS on it", "topic", name, "error", s.Err)
		}
		if n := s.largestBatch(); n > limit {
			input, limit = name, n
		}
	}
	isLower := func(name string) bool { return c.Topics.statedLimit(name).bytes < limit }
	if !c.IsReadOnly && slices.ContainsFunc(internal, isLower) { // somebody may have raised them further
		if err := c.Topics.readLimits(ctx, internal...); err != nil {
			return nil, err
		}
	}
	return again, c.fitTo(ctx, c.Topics, input, limit)
}

// Found is what a broker says about a topic.
type Found struct {
	Name       string
	ID         [16]byte
	Partitions int32
	Replicas   int16 // of the first partition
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
		return nil, fmt.Errorf("look up topics: %w", err)
	}
	const describe, read = 1 << kmsg.ACLOperationDescribe, 1 << kmsg.ACLOperationRead
	lacksLeader := func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }
	for _, t := range resp.Topics {
		if t.Topic != nil && len(t.Partitions) > 0 {
			out = append(out, Found{Name: *t.Topic, ID: t.TopicID,
				Partitions: cmp.Or(Pinned(ctx, *t.Topic), int32(len(t.Partitions))),
				Replicas:   int16(len(t.Partitions[0].Replicas)),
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
