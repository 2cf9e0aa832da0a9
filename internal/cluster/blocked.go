package cluster

import (
	"context"
	"maps"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/twmb/franz-go/pkg/kadm"
)

// Blocked describes an input partition that cannot be read to its end. A fetch does not tell: it
// returns neither records nor an error.
type Blocked struct {
	// For is how long the partition has been seen like this; 0 after the first look.
	For time.Duration
	// Err says why the leader does not answer. If Err is nil, a transaction is open.
	Err error
	// Stable is the first offset of the open transaction, and End the high watermark.
	Stable, End int64
	// Producer is the id of the transaction's producer; -1 if the broker does not say.
	Producer int64

	since time.Time
}

type blockedInputs map[exactlyonce.TopicPartition]Blocked

// inputsEvery is the pause between two looks at the ends of the inputs.
const inputsEvery = 10 * time.Second

// Blocked reports whether the last two looks of WatchInputs have found a partition blocked.
func (c *Cluster) Blocked(topic string, partition int32) (b Blocked, ok bool) {
	if all := c.blocked.Load(); all != nil {
		b = (*all)[exactlyonce.TopicPartition{Topic: topic, Partition: partition}]
	}
	return b, b.For > 0
}

// leaderAnswered forgets that the leader of a partition did not answer. Otherwise a task that has
// waited for this leader would begin with a notice, until the next look.
func (c *Cluster) leaderAnswered(tp exactlyonce.TopicPartition) {
	for all := c.blocked.Load(); all != nil && (*all)[tp].Err != nil; all = c.blocked.Load() {
		rest := maps.Clone(*all)
		delete(rest, tp)
		c.blocked.CompareAndSwap(all, &rest)
	}
}

// WatchInputs looks for blocked input partitions until the context ends.
func (c *Cluster) WatchInputs(ctx context.Context) {
	c.blocked.Store(new(blockedInputs))
	for len(c.Graph.Subs) > 0 && retry.Sleep(ctx, inputsEvery) {
		found := c.findBlocked(ctx, c.Resolved().InputTopics(c.Application), *c.blocked.Load())
		c.nameProducers(ctx, found)
		c.blocked.Store(&found)
	}
}

// findBlocked looks at all partitions of some topics. before is the result of the last look.
func (c *Cluster) findBlocked(ctx context.Context, topics []string, before blockedInputs) blockedInputs {
	// The order matters: only a transaction keeps the last stable offset below an earlier end.
	ends, stables := List(ctx, c.Client, Written, topics...), List(ctx, c.Client, Stable, topics...)
	if stables.found == nil {
		return nil // there is not even metadata: WatchBrokers reports that
	}
	found, now := make(blockedInputs), time.Now()
	for _, topic := range topics {
		for p := range c.Topics.Count(topic) {
			b := Blocked{Producer: -1, since: now}
			b.End, _ = ends.At(topic, p) // without an end, no transaction shows
			if b.Stable, b.Err = stables.At(topic, p); b.Err == nil && b.Stable >= b.End {
				continue
			}
			tp := exactlyonce.TopicPartition{Topic: topic, Partition: p}
			if old, ok := before[tp]; ok && old.Stable == b.Stable {
				b.since, b.For, b.Producer = old.since, now.Sub(old.since), old.Producer
			}
			found[tp] = b
		}
	}
	return found
}

// nameProducers sets Producer for the transactions that stay open.
func (c *Cluster) nameProducers(ctx context.Context, found blockedInputs) {
	var unnamed kadm.TopicsSet
	for tp, b := range found {
		if b.For > 0 && b.Err == nil && b.Producer < 0 {
			unnamed.Add(tp.Topic, tp.Partition)
		}
	}
	if len(unnamed) == 0 {
		return
	}
	producers, _ := c.Admin.DescribeProducers(ctx, unnamed) // the notice can do without the id
	producers.EachProducer(func(p kadm.DescribedProducer) {
		tp := exactlyonce.TopicPartition{Topic: p.Topic, Partition: p.Partition}
		if b, ok := found[tp]; ok && p.CurrentTxnStartOffset == b.Stable {
			b.Producer = p.ProducerID
			found[tp] = b
		}
	})
}
