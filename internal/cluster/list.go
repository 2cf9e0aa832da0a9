package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Bound names an offset that every partition has. A positive Bound is a time in ms: it names the
// first record that is at least that late, or else the high watermark.
type Bound int64

const (
	// Stable is the last stable offset. A read up to it never waits, but may lack the latest commits.
	Stable Bound = -iota
	// Written is the high watermark. A read up to it has every commit so far, and waits for open
	// transactions.
	Written
	// First is the first offset that is not deleted.
	First
)

// Listing is what the leaders have answered to List.
type Listing struct {
	topics []string
	found  kadm.ListedOffsets
	err    error // of the request; it may be about the leader of any partition
}

// List asks once for an offset of each partition of some topics.
func List(ctx context.Context, client *kgo.Client, b Bound, topics ...string) Listing {
	l, admin := Listing{topics: topics}, kadm.NewClient(client)
	if len(topics) == 0 { // the request would be for all topics of the cluster
		return l
	}
	if b > 0 {
		// kadm.ListOffsetsAfterMilli drops a partition that a leader omits, so it would look deleted.
		// The ends come first, or records that arrive between the two requests would be skipped.
		// This waits for a dead leader, because the second request cannot follow one that is cut short.
		l.found, l.err = admin.ListEndOffsets(ctx, topics...)
		l.findTime(ctx, client, int64(b))
		return l
	}
	l.err = unlessLeaderIsDead(ctx, client, topics, func(ctx context.Context) (err error) {
		switch b {
		case Stable:
			l.found, err = admin.ListCommittedOffsets(ctx, topics...)
		case Written:
			l.found, err = admin.ListEndOffsets(ctx, topics...)
		case First:
			l.found, err = admin.ListStartOffsets(ctx, topics...)
		}
		return err
	})
	return l
}

// findTime replaces the ends in l with the first offsets of a time, where a record is that late.
func (l *Listing) findTime(ctx context.Context, client *kgo.Client, at int64) {
	req, ends := kmsg.NewPtrListOffsetsRequest(), make(map[progress.TopicPartition]int64)
	for topic, partitions := range l.found {
		asked := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for p, o := range partitions {
			if o.Err != nil { // At returns that error
				continue
			}
			x := kmsg.NewListOffsetsRequestTopicPartition()
			x.Partition, x.Timestamp = p, at
			asked.Partitions = append(asked.Partitions, x)
			ends[progress.TopicPartition{Topic: topic, Partition: p}] = o.Offset
			o.Offset = -1 // if its leader does not answer, the end must not pass for the result
			partitions[p] = o
		}
		if len(asked.Partitions) > 0 {
			req.Topics = append(req.Topics, asked)
		}
	}
	if len(ends) == 0 {
		return
	}
	for _, shard := range client.RequestSharded(ctx, req) {
		if shard.Err != nil {
			l.err = cmp.Or(l.err, shard.Err)
			continue
		}
		for _, topic := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range topic.Partitions {
				offset, wasAsked := ends[progress.TopicPartition{Topic: topic.Topic, Partition: p.Partition}]
				if !wasAsked {
					continue
				}
				if p.Offset >= 0 {
					offset = p.Offset
				}
				o := l.found[topic.Topic][p.Partition]
				o.Offset, o.Timestamp, o.Err = offset, p.Timestamp, kerr.ErrorForCode(p.ErrorCode)
				l.found[topic.Topic][p.Partition] = o
			}
		}
	}
}

// wholeTopic is the partition under which kadm keeps the error of a topic.
const wholeTopic = -1

// errUnknownToLeader takes the place of a leader's "unknown topic": only metadata proves that a
// topic is gone.
var errUnknownToLeader = fmt.Errorf("its leader does not know it: %w", kerr.LeaderNotAvailable)

// At returns the offset of one partition, or -1 and the reason why there is none. Other partitions
// may lack a leader.
func (l Listing) At(topic string, p int32) (int64, error) {
	switch o, ok := l.found.Lookup(topic, p); {
	case !ok:
		return -1, cmp.Or[error](l.found[topic][wholeTopic].Err, l.err, kerr.UnknownTopicOrPartition)
	case IsGone(o.Err):
		return -1, errUnknownToLeader
	case o.Err != nil || o.Offset < 0:
		return -1, cmp.Or[error](o.Err, l.err, kerr.OffsetNotAvailable)
	default:
		return o.Offset, nil
	}
}

// timestampAt returns that of the record which a lookup by time has found in a partition, or -1.
func (l Listing) timestampAt(topic string, p int32) int64 {
	if o, ok := l.found.Lookup(topic, p); ok {
		return o.Timestamp
	}
	return -1
}

// Partitions returns the partitions of a topic that the answer names, with or without an offset.
func (l Listing) Partitions(topic string) []int32 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.found[topic])), func(p int32) bool { return p == wholeTopic })
}

// Err returns an error unless every partition has its offset.
func (l Listing) Err() error { return l.errUnless(func(error) bool { return false }) }

// ErrUnlessGone is like Err, but accepts topics that do not exist.
func (l Listing) ErrUnlessGone() error { return l.errUnless(IsGone) }

func (l Listing) errUnless(accepts func(error) bool) error {
	if l.found == nil { // not even the metadata has come
		return l.err
	}
	for _, topic := range l.topics {
		for _, p := range append(l.Partitions(topic), 0) { // every topic has a partition 0
			if _, err := l.At(topic, p); err != nil && !accepts(err) {
				return fmt.Errorf("%s/%d: %w", topic, p, err)
			}
		}
	}
	return l.err
}

// SurveyEnds asks only the leaders of some partitions for their last stable offsets. The survey
// lacks those that have given none, and the error says why.
func (c *Cluster) SurveyEnds(ctx context.Context, partitions []progress.TopicPartition) (*progress.Survey, error) {
	ctx, cancel := context.WithTimeout(ctx, endsWithin)
	defer cancel()
	req, index := kmsg.NewPtrListOffsetsRequest(), make(map[string]int)
	req.IsolationLevel = 1
	for _, p := range partitions {
		if _, ok := index[p.Topic]; !ok {
			index[p.Topic], req.Topics = len(req.Topics), append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.Topic})
		}
		x, topic := kmsg.NewListOffsetsRequestTopicPartition(), &req.Topics[index[p.Topic]]
		x.Partition, x.Timestamp = p.Partition, -1
		topic.Partitions = append(topic.Partitions, x)
	}
	var ends map[progress.TopicPartition]int64
	err := unlessLeaderIsDead(ctx, c.Client, slices.Collect(maps.Keys(index)), func(ctx context.Context) (err error) {
		ends, err = endsIn(c.Client.RequestSharded(ctx, req))
		return err
	})
	return progress.EndsOnly(ends), err
}

// endsIn returns the offsets in the responses to ListOffsets, and the reason if one is missing.
func endsIn(shards []kgo.ResponseShard) (ends map[progress.TopicPartition]int64, failed error) {
	ends = make(map[progress.TopicPartition]int64)
	for _, shard := range shards {
		if failed = cmp.Or(failed, shard.Err); shard.Err != nil {
			continue
		}
		for _, topic := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range topic.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil || p.Offset < 0 {
					failed = fmt.Errorf("%s/%d: %w", topic.Topic, p.Partition, cmp.Or[error](err, kerr.OffsetNotAvailable))
				} else {
					ends[progress.TopicPartition{Topic: topic.Topic, Partition: p.Partition}] = p.Offset
				}
			}
		}
	}
	return ends, failed
}

// endsWithin is how long the answers of some leaders wait for those of others.
const endsWithin = 5 * time.Second

// stableEnd asks for the last stable offset of one partition. It returns -1 after any error.
func (c *Cluster) stableEnd(ctx context.Context, topic string, p int32) int64 {
	at := progress.TopicPartition{Topic: topic, Partition: p}
	ends, _ := c.SurveyEnds(ctx, []progress.TopicPartition{at})
	end, _ := ends.End(at)
	return end
}
