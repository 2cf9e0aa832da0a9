package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A topic counts as deleted when lookUps answers in a row, lookEvery apart, do not have it. One
// answer is not enough: a broker that has just started may not know all topics yet.
const (
	lookEvery = 5 * time.Second
	lookUps   = 3
)

// WatchTopics returns an error when a topic that the topology names was deleted, and nil when the
// context ends. No request fails in this case: a fetch from a deleted topic returns neither records
// nor an error, and a write waits for the topic. It also returns when an input has grown.
func (c *Cluster) WatchTopics(ctx context.Context) error {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	missing := make(map[string]int)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		err := c.checkTopics(ctx, missing)
		if err != nil {
			return err
		}
	}
}

// checkTopics looks for grown and deleted topics in the same responses. missing counts, by topic,
// the checks in a row in which no broker knew it.
func (c *Cluster) checkTopics(ctx context.Context, missing map[string]int) error {
	if known := c.Topics.growth.Load(); known != nil {
		return known
	}
	ctx, cancel := context.WithTimeout(ctx, abandonAfter)
	defer cancel()
	found := c.askBrokers(ctx, 2, c.Topics.declared)
	if len(found) == 0 {
		c.Client.ForceMetadataRefresh() // the brokers may have new addresses
	}
	var inputs []kmsg.MetadataResponseTopic
	exists := make(map[string]bool)
	for _, t := range found {
		if t.Topic == nil {
			continue
		}
		exists[*t.Topic] = exists[*t.Topic] || t.ErrorCode != kerr.UnknownTopicOrPartition.Code
		if slices.Contains(c.Topics.watched, *t.Topic) {
			inputs = append(inputs, t)
		}
	}
	for name := range exists {
		if exists[name] {
			delete(missing, name)
			continue
		}
		missing[name]++
		if missing[name] == lookUps {
			return DeletedError(name)
		}
	}
	return c.growthIn(ctx, inputs, nil)
}
