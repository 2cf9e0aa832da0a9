package cluster

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/changelog"
)

// NotCompacted is the DeleteRetention of a topic that is not compacted.
const NotCompacted = math.MaxInt64

// DeleteRetention returns for how many ms compaction keeps the tombstones of a topic. Without the
// ACL to ask, it assumes a compacted topic with Kafka's default.
func (c *Cluster) DeleteRetention(ctx context.Context, topic string) (int64, error) {
	all, err := c.Admin.DescribeTopicConfigs(ctx, topic)
	described, absent := all.On(topic, nil)
	err = cmp.Or(err, absent, described.Err)
	if err != nil && !IsDenied(err) {
		return 0, err
	}
	retention := (24 * time.Hour).Milliseconds()
	for _, kv := range described.Configs {
		if kv.Key == "cleanup.policy" && !strings.Contains(kv.MaybeValue(), "compact") {
			return NotCompacted, nil
		}
		if ms, err := strconv.ParseInt(kv.MaybeValue(), 10, 64); err == nil && kv.Key == "delete.retention.ms" {
			retention = ms
		}
	}
	return retention, nil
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
		got, err := c.fetchBatches(ctx, partition.Leader, r)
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
		if b.FirstOffset > next || b.NumRecords <= b.LastOffsetDelta {
			return next, true
		}
		next = max(next, b.FirstOffset+int64(b.LastOffsetDelta)+1)
		raw = raw[prefix+b.Length:]
	}
	return next, false
}

func (c *Cluster) fetchBatches(ctx context.Context, leader int32, r changelog.Range) (
	*kmsg.FetchResponseTopicPartition, error) {
	req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.FetchOffset, part.PartitionMaxBytes = r.Partition, r.From, 256<<10
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: r.Topic, TopicID: r.ID, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	resp, err := req.RequestWith(ctx, c.Client.Broker(int(leader)))
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("the leader's response lacks %s, and has error code %d", r, resp.ErrorCode)
	}
	got := &resp.Topics[0].Partitions[0]
	return got, kerr.ErrorForCode(got.ErrorCode)
}
