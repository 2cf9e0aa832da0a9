package erase

import (
	"context"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/instance/correction"
)

// Outputs finds out which outputs have a row of the erased key: see correction.Lookup.
type Outputs struct {
	// WithCluster calls a function with a connection. Most erasures need none.
	WithCluster func(func(*cluster.Cluster) error) error
	// IsEverywhere is set if no store keeps the key, so that no row of it is right any more.
	IsEverywhere bool

	hasKey map[string]bool // by topic
	faults []error
}

// Holders returns correction.Request.Holders. It leaves out the topics that it cannot read.
func (o *Outputs) Holders(ctx context.Context, lookups []correction.Lookup) (topics []string) {
	if o.hasKey == nil {
		o.hasKey = make(map[string]bool)
	}
	for _, l := range lookups {
		if l.IsShared && !o.IsEverywhere {
			continue
		}
		if _, isRead := o.hasKey[l.Topic]; !isRead {
			o.read(ctx, l)
		}
		if o.hasKey[l.Topic] {
			topics = append(topics, l.Topic)
		}
	}
	return topics
}

// Err names the topics that could not be read.
func (o *Outputs) Err() error { return errors.Join(o.faults...) }

func (o *Outputs) read(ctx context.Context, l correction.Lookup) {
	rows := 0
	err := o.WithCluster(func(c *cluster.Cluster) (err error) {
		rows, err = countRows(ctx, c, l.Topic, cluster.Stable, l.Matches, func(int64) {})
		return err
	})
	o.hasKey[l.Topic] = err == nil && rows > 0
	if err != nil && !cluster.IsGone(err) {
		o.faults = append(o.faults, fmt.Errorf("read output %s: %w", l.Topic, err))
	}
}

// countRows counts the rows with some keys that compaction would leave in a topic.
func countRows(ctx context.Context, c *cluster.Cluster, topic string, end cluster.Bound, matches func(key []byte) bool,
	progress func(records int64)) (n int, err error) {
	ranges, err := c.Ranges(ctx, end, topic)
	if err != nil {
		return 0, err
	}
	var read int64
	for _, r := range ranges {
		live := make(map[string]bool)
		err := c.Read(ctx, r, func(record changelog.Record) error {
			read++
			if read%4096 == 0 {
				progress(read)
			}
			if record.Value == nil {
				delete(live, string(record.Key))
			} else if matches(record.Key) {
				live[string(record.Key)] = true
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
		n += len(live)
	}
	return n, nil
}
