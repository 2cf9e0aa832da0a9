package cluster

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster/fetch"
)

// NotCompacted is the DeleteRetention of a topic that is not compacted.
const NotCompacted = math.MaxInt64

// DeleteRetention returns for how many ms compaction keeps the tombstones of a topic. Without the
// ACL to ask, and with an error, it returns Kafka's default for a compacted topic.
func DeleteRetention(ctx context.Context, cl *kgo.Client, topic string) (int64, error) {
	const byDefault = int64(24 * time.Hour / time.Millisecond)
	found, _ := ReadSettings(ctx, cl, topic)
	switch s := found[topic]; {
	case s.Err != nil && !IsDenied(s.Err):
		return byDefault, s.Err
	case s.Policy.IsKnown && !s.Compacts:
		return NotCompacted, nil
	default:
		return s.DeleteRetentionMs.Or(byDefault), nil
	}
}

// WasCompacted reports whether compaction has removed records from the batches of a range. It
// reads raw batches, because a consumer cannot tell removed records from aborted ones.
func (c *Cluster) WasCompacted(ctx context.Context, r changelog.Range) (bool, error) {
	topics, err := c.Admin.ListTopics(ctx, r.Topic)
	if err != nil {
		return false, err
	}
	partition, ok := topics[r.Topic].Partitions[r.Partition]
	if !ok || partition.Leader < 0 {
		return false, kerr.LeaderNotAvailable
	}
	r.ID = topics[r.Topic].ID
	for r.From < r.End {
		got, err := FetchBatches(ctx, c.Client.Broker(int(partition.Leader)), r, 256<<10)
		if err != nil {
			return false, err
		}
		if len(got.RecordBatches) == 0 {
			return got.HighWatermark > r.From, nil
		}
		next, hasHole := skipWholeBatches(got.RecordBatches, r.From, r.End)
		if hasHole || next == r.From { // formats before Kafka 0.11 do not count their records
			return true, nil
		}
		r.From = next
	}
	return false, nil
}

// skipWholeBatches follows the offsets of raw batches from next, until end or a missing record.
func skipWholeBatches(raw []byte, next, end int64) (_ int64, hasHole bool) {
	const prefix = 12 // the first offset and the length
	for next < end {
		var b kmsg.RecordBatch
		err := b.ReadFrom(raw)
		if err != nil || b.Magic < 2 { // the last batch of a response may be cut off
			break
		}
		if LacksRecords(&b, next) {
			return next, true
		}
		next = max(next, b.FirstOffset+int64(b.LastOffsetDelta)+1)
		raw = raw[prefix+b.Length:]
	}
	return next, false
}

// LacksRecords reports whether compaction has removed records from the batch that a broker has
// returned for an offset, or before it.
func LacksRecords(b *kmsg.RecordBatch, offset int64) bool {
	return b.FirstOffset > offset || b.NumRecords <= b.LastOffsetDelta
}

// FetchBatches returns raw batches from r.From on. The first is whole, even if it exceeds maxBytes.
func FetchBatches(ctx context.Context, leader *kgo.Broker, r changelog.Range, maxBytes int32) (
	*kmsg.FetchResponseTopicPartition, error) {
	got, err := fetch.Send(ctx, leader,
		fetch.Request{Topic: r.Topic, TopicID: r.ID, Partition: r.Partition, Offset: r.From, MaxBytes: maxBytes})
	if err != nil {
		return nil, fmt.Errorf("fetch %s: %w", r, err)
	}
	return got, kerr.ErrorForCode(got.ErrorCode)
}
