package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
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
		if err := c.CheckGrowth(ctx, nil); err != nil && !errors.Is(err, ErrUnconfirmed) {
			return err
		}
		found, err := c.Admin.ListTopics(ctx, c.Topics.declared...)
		if err != nil {
			continue
		}
		for name, d := range found {
			if !errors.Is(d.Err, kerr.UnknownTopicOrPartition) {
				delete(missing, name)
				continue
			}
			if missing[name]++; missing[name] == lookUps {
				return DeletedError(name)
			}
		}
	}
}
