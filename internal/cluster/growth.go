package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

const (
	// askNextAfter is how long a check for growth waits before it asks the next broker.
	askNextAfter = 250 * time.Millisecond
	// othersWithin is how long it waits for the other brokers once one has responded.
	othersWithin = 50 * time.Millisecond
	// abandonAfter ends a check, and a request for which nobody waits any more.
	abandonAfter = 10 * time.Second
)

// ErrUnconfirmed means that a check for growth must be repeated before its caller may continue.
var ErrUnconfirmed = errors.New("the partition counts of the inputs are not confirmed")

// CheckGrowth returns a *changelog.TopicError if a broker confirms that a declared input has more
// partitions than at the start. Brokers learn of that at different times, so it asks two, in turn.
// It returns ErrUnconfirmed if none responds, or if a pattern's match among inputs has grown.
func (c *Cluster) CheckGrowth(ctx context.Context, inputs []*graph.Input) error {
	matches := make(map[string]int32)
	for _, in := range inputs {
		if in.IsMatch() && Pinned(ctx, in.Name) == 0 {
			matches[in.Name] = min(in.Match.Partitions, cmp.Or(matches[in.Name], in.Match.Partitions))
		}
	}
	return c.checkGrowth(ctx, 2, c.Topics.watched, matches)
}

// CheckGrowthOf is CheckGrowth for an input with a misplaced key, which may be the match of a
// pattern. It asks all brokers, since any of them may have told the producer.
func (c *Cluster) CheckGrowthOf(ctx context.Context, topic string) error {
	if Pinned(ctx, topic) > 0 {
		return nil
	}
	return c.checkGrowth(ctx, max(1, len(c.Client.DiscoveredBrokers())), []string{topic}, nil)
}

// checkGrowth checks topics whose growth ends the instance, and matches with their known counts.
func (c *Cluster) checkGrowth(ctx context.Context, brokers int, topics []string, matches map[string]int32) error {
	if known := c.Topics.growth.Load(); known != nil { // the next brokers may not know yet
		return known
	}
	topics = slices.AppendSeq(slices.Clone(topics), maps.Keys(matches))
	if len(topics) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, abandonAfter)
	defer cancel()
	found := c.askBrokers(ctx, brokers, topics)
	for len(found) == 0 {
		if !retry.Sleep(ctx, askNextAfter) {
			return fmt.Errorf("%w: no broker has responded", ErrUnconfirmed)
		}
		c.Client.ForceMetadataRefresh() // the brokers may have new addresses
		found = c.askBrokers(ctx, brokers, topics)
	}
	return c.growthIn(ctx, found, matches)
}

// growthIn is checkGrowth for responses that have arrived.
func (c *Cluster) growthIn(ctx context.Context, found []kmsg.MetadataResponseTopic, matches map[string]int32) error {
	for _, t := range found {
		if t.Topic == nil || t.TopicID != c.Topics.ID(*t.Topic) { // a recreated topic has an error of its own
			continue
		}
		now := int32(len(t.Partitions))
		was, isMatch := matches[*t.Topic]
		switch {
		case isMatch && now > was:
			return fmt.Errorf("%w: %s has grown from %d to %d partitions", ErrUnconfirmed, *t.Topic, was, now)
		case !isMatch && now > c.Topics.Count(*t.Topic):
			err := c.GrowthError(ctx, *t.Topic, now)
			c.Topics.growth.Store(err)
			return err
		}
	}
	return nil
}

// askBrokers returns what about n brokers say about some topics now, bypassing the client's cache.
func (c *Cluster) askBrokers(ctx context.Context, n int, topics []string) (all []kmsg.MetadataResponseTopic) {
	brokers := c.Client.DiscoveredBrokers()
	if len(brokers) == 0 {
		return nil
	}
	first := c.Topics.checks.Add(1) % int64(len(brokers))
	brokers = slices.Concat(brokers[first:], brokers[:first])
	responses := make(chan *kmsg.MetadataResponse, len(brokers))
	limit := time.NewTimer(askNextAfter)
	defer limit.Stop()
	for inFlight := 0; ; {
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
			inFlight--
			if r != nil { // else the next broker stands in
				n--
				all = append(all, r.Topics...)
				limit.Reset(othersWithin)
			}
		case <-limit.C:
			if len(all) > 0 {
				return all
			}
			n++
			limit.Reset(askNextAfter)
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
