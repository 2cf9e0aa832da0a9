package sender

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/token"
)

// reach notes that the partition of a mark has reached an offset, and returns the largest such.
func (s *Sender) reach(m state.Mark, next int64) int64 {
	m.Next = 0
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ends[m] = max(s.ends[m], next)
	return s.ends[m]
}

// Check returns an error unless the record of a mark exists, or has existed.
func (s *Sender) Check(ctx context.Context, m state.Mark) error {
	id := s.c.Topics.ID(m.Topic)
	isRead := slices.Contains(s.c.Resolved().InputTopics(s.c.Application), m.Topic)
	if token.Check(m, id, s.count(m.Topic)) != nil || !isRead && s.grown(m.Topic) == 0 {
		return s.whyUnknown(ctx, m)
	}
	if m.ID = id; m.Next <= s.reach(m, 0) {
		return nil
	}
	ends := cluster.List(ctx, s.c.Client, cluster.Written, m.Topic)
	for _, p := range ends.Partitions(m.Topic) { // for the other marks of the token
		end, _ := ends.At(m.Topic, p)
		s.reach(state.Mark{Topic: m.Topic, ID: id, Partition: p}, end)
	}
	end, err := ends.At(m.Topic, m.Partition)
	if err != nil {
		return fmt.Errorf("%w: look up the end of %s/%d: %w", state.ErrUnreachable, m.Topic, m.Partition, err)
	}
	return token.CheckEnd(m, end)
}

// whyUnknown asks the brokers about a mark that fits no input. Another instance may have been the
// first to see a new topic or partition.
func (s *Sender) whyUnknown(ctx context.Context, m state.Mark) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &m.Topic}}
	resp, err := req.RequestWith(ctx, s.c.Client)
	var t kmsg.MetadataResponseTopic
	if err == nil && len(resp.Topics) > 0 {
		t = resp.Topics[0]
		err = kerr.ErrorForCode(t.ErrorCode)
	}
	if cluster.IsGone(err) || cluster.IsDenied(err) {
		return fmt.Errorf("%w: look up topic %s: %w; read without the token", state.ErrToken, m.Topic, err)
	} else if err != nil {
		return fmt.Errorf("%w: look up topic %s: %w", state.ErrUnreachable, m.Topic, err)
	}
	if err := token.Check(m, t.TopicID, int32(len(t.Partitions))); err != nil {
		return err
	}
	end, err := cluster.List(ctx, s.c.Client, cluster.Written, m.Topic).At(m.Topic, m.Partition)
	if err == nil && end < m.Next {
		return token.CheckEnd(m, end)
	}
	return fmt.Errorf("%w: this instance does not read %s/%d yet; look for a notice in Health", state.ErrMoved,
		m.Topic, m.Partition)
}
