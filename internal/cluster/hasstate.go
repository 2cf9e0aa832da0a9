package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// HasState reports whether the offsets of a group stand for state. Those that a reset has set do
// not, and neither do those of deleted topics, which such a reset cannot delete.
func (c *Cluster) HasState(ctx context.Context, offsets GroupOffsets) (bool, error) {
	others := slices.DeleteFunc(slices.Clone(offsets), func(o Offset) bool { return o.Meta.IsEmptiedByReset() })
	if len(others) == 0 || len(others) == len(offsets) {
		return len(others) > 0, nil
	}
	// The offset of a reset alone proves nothing: it stays if no task commits that partition.
	gone, err := c.GoneTopics(ctx, others)
	return len(gone) < len(others.Topics()), err
}

// GoneTopics returns the topics whose offsets have outlived them. A broker may lag, so it believes
// only brokers that call a topic unknown three times, and not if the topic was found a moment ago.
func (c *Cluster) GoneTopics(ctx context.Context, offsets GroupOffsets) ([]string, error) {
	gone := slices.DeleteFunc(offsets.Topics(), func(topic string) bool {
		return c.Topics.Count(topic) > 0 && !c.Topics.IsMissing(topic)
	})
	for look := 0; look < 3 && len(gone) > 0; look++ {
		if look > 0 && !retry.Sleep(ctx, time.Second) {
			return nil, context.Cause(ctx)
		}
		asked := gone
		if err := c.Retry(ctx, "topics", func() (err error) {
			gone, err = c.unknownTopics(ctx, asked)
			return err
		}); err != nil {
			return nil, err
		}
	}
	return gone, nil
}

// unknownTopics asks past the client's cache.
func (c *Cluster) unknownTopics(ctx context.Context, topics []string) (unknown []string, _ error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return nil, fmt.Errorf("look up the topics of the offsets: %w", err)
	}
	for _, t := range resp.Topics {
		switch err := kerr.ErrorForCode(t.ErrorCode); {
		case t.Topic == nil || len(t.Partitions) > 0:
		case errors.Is(err, kerr.UnknownTopicOrPartition):
			unknown = append(unknown, *t.Topic)
		case err != nil:
			return nil, fmt.Errorf("look up topic %s, which has offsets: %w", *t.Topic, err)
		}
	}
	slices.Sort(unknown)
	return unknown, nil
}
