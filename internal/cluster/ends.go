package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/graph"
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
	// Ends need no order among themselves. They only grow, so each is an upper bound for the moment
	// of the call, and that is all that a comparison with offsets from before the call relies on.
	var rest Ends
	var restErr error
	var asking sync.WaitGroup
	asking.Go(func() { rest, restErr = c.EndsOf(ctx, Written, internal) })
	out, err := c.EndsOf(ctx, Stable, users)
	asking.Wait()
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
func (c *Cluster) EndOf(ctx context.Context, topic string, p int32) (end int64, err error) {
	if end = c.stableEnd(ctx, topic, p); end < 0 { // only the whole list tells the causes apart
		end, err = List(ctx, c.Client, Stable, topic).At(topic, p)
	}
	if err != nil {
		return 0, fmt.Errorf("look up the end of %s/%d: %w", topic, p, err)
	}
	c.leaderAnswered(exactlyonce.TopicPartition{Topic: topic, Partition: p})
	return end, nil
}
