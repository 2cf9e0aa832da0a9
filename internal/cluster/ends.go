package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Ends are offsets by topic and partition.
type Ends map[string]map[int32]int64

// At returns the end of a partition; -1 if it is not known.
func (e Ends) At(topic string, p int32) int64 {
	if end, ok := e[topic][p]; ok {
		return end
	}
	return -1
}

// Ends returns the ends of inputs: of the user's topics the last stable offsets. Internal and
// linked topics end at their high watermarks, because transactions of kolk end soon, and their
// offsets may be committed before their markers are written. With an error, it returns those that
// it has got.
func (c *Cluster) Ends(ctx context.Context, inputs []*graph.Input) (Ends, error) {
	var users, internal []string
	for _, i := range inputs {
		if i.HasUpstream() {
			internal = append(internal, i.Full(c.Application))
		} else {
			users = append(users, i.Full(c.Application))
		}
	}
	out, err := c.EndsOf(ctx, Stable, users)
	rest, restErr := c.EndsOf(ctx, Written, internal)
	maps.Copy(out, rest)
	return out, cmp.Or(err, restErr)
}

// EndsOf asks once for the ends of some topics. It fails unless each of their partitions has one.
func (c *Cluster) EndsOf(ctx context.Context, b Bound, topics []string) (Ends, error) {
	l, to := List(ctx, c.Client, b, topics...), make(Ends)
	err := l.Err()
	for _, topic := range topics {
		to[topic] = make(map[int32]int64)
		// The answer may have partitions that are new, or come from a broker that knows too few.
		for p := range max(c.Topics.Count(topic), int32(len(l.Partitions(topic)))) {
			end, missing := l.At(topic, p)
			if to[topic][p] = end; missing != nil && err == nil {
				err = fmt.Errorf("%s/%d: %w", topic, p, missing)
			}
		}
	}
	if err != nil {
		return to, fmt.Errorf("look up the ends of %s: %w", strings.Join(topics, ", "), err)
	}
	return to, nil
}

// EndOf returns where the committed records of an input's partition end. A partition without a
// leader gives an error: without its end, a task would take the partition for read, and go on
// without its records.
func (c *Cluster) EndOf(ctx context.Context, topic string, p int32) (int64, error) {
	end, err := List(ctx, c.Client, Stable, topic).At(topic, p)
	if err != nil {
		return 0, fmt.Errorf("look up the end of %s/%d: %w", topic, p, err)
	}
	c.leaderAnswered(exactlyonce.TopicPartition{Topic: topic, Partition: p})
	return end, nil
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
	var failed error
	ends := make(map[progress.TopicPartition]int64)
	for _, shard := range c.Client.RequestSharded(ctx, req) {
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
	return progress.EndsOnly(ends), failed
}

// endsWithin is how long the answers of some leaders wait for those of others.
const endsWithin = 5 * time.Second
