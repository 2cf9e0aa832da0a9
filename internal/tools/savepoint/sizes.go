package savepoint

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"sync"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/twmb/franz-go/pkg/kgo"
)

const sizeRemedy = "raise max.message.bytes: for internal topics with the setting topic.max.message.bytes, and for " +
	"a topic that exists with kafka-configs.sh"

// batchOverhead is the least that a batch has beside the key and the value of its only record.
const batchOverhead = 61 + 7

// tooLargeError explains why a batch that begins with a row was refused. limit is what its topic
// shows.
func tooLargeError(r *kgo.Record, limit int32, err error) error {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	// A row near the limit is the likelier cause, since a batch adds bytes of its own.
	if size < int(limit)/2 {
		return fmt.Errorf("write a batch with the row %.80q of %d bytes to %s: %w; the brokers probably have a lower "+
			"limit than the topic shows: set max.request.size to that limit, or raise theirs if the row exceeds it",
			r.Key, size, r.Topic, err)
	}
	return fmt.Errorf("write the row %.80q of %d bytes to %s: %w; %s", r.Key, size, r.Topic, err, sizeRemedy)
}

// sizeCheck returns a function that refuses a record which the topic of a Fill cannot take.
func (p *Plan) sizeCheck(ctx context.Context, f *Fill) func(*engine.Record) error {
	limit, isNoted := sync.OnceValues(func() (int, bool) { return p.batchLimit(ctx, f) }), false
	return func(r *engine.Record) error {
		size := len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			size += len(h.Key) + len(h.Value)
		}
		switch most, isSure := limit(); {
		case size+batchOverhead <= most:
		case p.o.Old != nil && !f.isUsers: // a failure would come after the old state is deleted
			return Refuse("the row %.80q has %d bytes, and topic %s may take only batches of up to %d after the restore; "+
				"raise the setting topic.max.message.bytes", r.Key, size, f.Topic, most)
		case isSure && !p.Client.Batches().HasRequestLimit(): // else it may fit compressed
			return Refuse("the row %.80q has %d bytes, and topic %s takes batches of up to %d; %s", r.Key, size, f.Topic,
				most, sizeRemedy)
		case !isNoted:
			isNoted = true
			p.Note("The row %.80q has %d bytes, which may be too large for %s. If so, %s.", r.Key, size, f.Topic, sizeRemedy)
		}
		return nil
	}
}

// batchLimit returns the largest batch that the topic of a Fill will take.
func (p *Plan) batchLimit(ctx context.Context, f *Fill) (limit int, isSure bool) {
	c := p.Client
	if all := p.ranges[f.Topic]; f.isUsers || len(all) == int(f.Partitions) && (f.Input != nil || !p.IsRepeated) {
		return int(c.Topics.BatchLimit(f.Topic)), true // it stays
	}
	for _, spec := range cluster.Specs(c.Config, c.Topics.Counts()) {
		const key = "max.message.bytes"
		if n, err := strconv.Atoi(cmp.Or(spec.Overrides[key], spec.Common[key])); spec.Name == f.Topic && err == nil {
			return n, true
		}
	}
	for _, in := range c.Graph.Inputs() { // a new topic takes what an input does
		if !in.IsInternal() {
			limit = max(limit, int(c.Topics.BatchLimit(in.Name)))
		}
	}
	brokers, _ := c.Admin.ListBrokers(ctx) // without an answer, Kafka's default is a guess
	if len(brokers) > 0 {
		described, _ := c.Admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
		for _, d := range described {
			for _, kv := range d.Configs {
				if n, err := strconv.Atoi(kv.MaybeValue()); kv.Key == "message.max.bytes" && err == nil {
					return max(n, limit), true
				}
			}
		}
	}
	return max(1<<20+12, limit), false
}
