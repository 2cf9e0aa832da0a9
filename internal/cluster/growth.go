package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// countsWithin is how long a check for growth waits for the first broker, and othersWithin how
	// much longer for the others.
	countsWithin = 2 * time.Second
	othersWithin = 50 * time.Millisecond
	// abandonAfter ends a request for which nobody waits any more.
	abandonAfter = 10 * time.Second
)

// CheckGrowth returns a *changelog.TopicError if a broker confirms that a declared input has more
// partitions than at the start. Brokers learn of that at different times, so it asks two, in turn.
func (c *Cluster) CheckGrowth(ctx context.Context) error {
	return c.checkGrowth(ctx, 2, c.Topics.watched)
}

// CheckGrowthOf is CheckGrowth for an input with a misplaced key, which may be the match of a
// pattern. It asks all brokers, since any of them may have told the producer.
func (c *Cluster) CheckGrowthOf(ctx context.Context, topic string) error {
	if Pinned(ctx, topic) > 0 {
		return nil
	}
	return c.checkGrowth(ctx, len(c.Client.DiscoveredBrokers()), []string{topic})
}

func (c *Cluster) checkGrowth(ctx context.Context, brokers int, topics []string) error {
	if known := c.Topics.growth.Load(); known != nil { // the next brokers may not know yet
		return known
	}
	if len(topics) == 0 {
		return nil
	}
	for _, t := range c.askBrokers(ctx, brokers, topics) {
		if t.Topic == nil || t.TopicID != c.Topics.ID(*t.Topic) { // a recreated topic has an error of its own
			continue
		}
		if now := int32(len(t.Partitions)); now > c.Topics.Count(*t.Topic) {
			err := c.GrowthError(*t.Topic, now)
			c.Topics.growth.Store(err)
			return err
		}
	}
	return nil
}

// askBrokers returns what up to n brokers say about some topics now, bypassing the client's cache.
func (c *Cluster) askBrokers(ctx context.Context, n int, topics []string) (all []kmsg.MetadataResponseTopic) {
	brokers := c.Client.DiscoveredBrokers()
	if len(brokers) == 0 {
		return nil
	}
	first := c.Topics.checks.Add(1) % int64(len(brokers))
	brokers = slices.Concat(brokers[first:], brokers[:first])
	responses := make(chan *kmsg.MetadataResponse, len(brokers))
	limit := time.NewTimer(countsWithin)
	defer limit.Stop()
	for inFlight := 0; ; inFlight-- {
		for ; inFlight < n && len(brokers) > 0; inFlight++ {
			broker := brokers[0]
			brokers = brokers[1:]
			go func() { responses <- metadataOf(broker, topics) }()
		}
		if inFlight == 0 {
			return all
		}
		select {
		case r := <-responses:
			if r != nil { // else the next broker stands in
				n--
				all = append(all, r.Topics...)
				limit.Reset(othersWithin)
			}
		case <-limit.C:
			return all
		case <-ctx.Done():
			return all
		}
	}
}

// metadataOf returns nil if the broker fails. It ignores the caller's context, because cancelling a
// request closes the connection for all others.
func metadataOf(broker *kgo.Broker, topics []string) *kmsg.MetadataResponse {
	ctx, cancel := context.WithTimeout(context.Background(), abandonAfter)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil
	}
	return resp
}
