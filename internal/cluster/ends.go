package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Ends are offsets by topic and partition.
type Ends map[string]map[int32]int64

// Ends returns the ends of inputs: of the user's topics the last stable offsets. Internal and
// linked topics end at their high watermarks, because transactions of kolk end soon, and their
// offsets may be committed before their markers are written.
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
	if err != nil {
		return nil, err
	}
	rest, err := c.EndsOf(ctx, Written, internal)
	maps.Copy(out, rest)
	return out, err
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
		return nil, fmt.Errorf("look up the ends of %s: %w", strings.Join(topics, ", "), err)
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

// UpstreamCheck finds out whether everything that was in the application's inputs has been
// processed by the sub-topologies before another one. Each sub-topology is asked for once.
type UpstreamCheck struct {
	c     *Cluster
	graph *graph.Graph
	done  map[*graph.Sub]bool
}

// NewUpstreamCheck begins a check.
func (c *Cluster) NewUpstreamCheck() *UpstreamCheck {
	return &UpstreamCheck{c: c, graph: c.Resolved(), done: make(map[*graph.Sub]bool)}
}

// IsDone reports whether everything that was in the inputs of all sub-topologies before s has
// reached the inputs of s. The order matters: first the end of a topic, then the offsets that its
// readers have committed, and then the same for the topics that they write.
func (a *UpstreamCheck) IsDone(ctx context.Context, s *graph.Sub) (bool, error) {
	// A sub-topology has more upstream of it than its writers have. In a cycle, the farthest is first.
	upstream := graph.Walk(a.writers, a.writers(s)...)
	slices.Reverse(upstream)
	slices.SortStableFunc(upstream, func(x, y *graph.Sub) int {
		return len(graph.Walk(a.writers, x)) - len(graph.Walk(a.writers, y))
	})
	for _, writer := range upstream {
		if _, isKnown := a.done[writer]; !isKnown {
			ok, err := a.c.hasRead(ctx, writer)
			if err != nil {
				return false, err
			}
			a.done[writer] = ok
		}
		if !a.done[writer] {
			return false, nil
		}
	}
	return true, nil
}

// writers returns the sub-topologies that write inputs of s.
func (a *UpstreamCheck) writers(s *graph.Sub) (out []*graph.Sub) {
	for _, w := range a.graph.Subs {
		for _, o := range w.Outputs {
			if slices.ContainsFunc(s.Inputs, o.Feeds) && !slices.Contains(out, w) {
				out = append(out, w)
			}
		}
	}
	return out
}

// hasRead reports whether all tasks of a sub-topology have committed what is in their inputs now.
// It gives them a commit interval for that.
func (c *Cluster) hasRead(ctx context.Context, s *graph.Sub) (bool, error) {
	ends, err := c.Ends(ctx, s.Inputs)
	if err != nil {
		return false, err
	}
	for until := time.Now().Add(c.CommitEvery + time.Second); ; {
		got, err := c.FetchCommitted(ctx, c.Application, false)
		if err != nil {
			return false, err
		}
		behind, err := c.isBehind(ctx, ends, got)
		if err != nil {
			return false, err
		}
		if !behind || time.Now().After(until) {
			return !behind, nil
		}
		if !retry.Sleep(ctx, c.CommitEvery/2+10*time.Millisecond) {
			return false, ctx.Err()
		}
	}
}

// isBehind reports whether a partition has records past its committed offset, or its task has
// more to send.
func (c *Cluster) isBehind(ctx context.Context, ends Ends, committed GroupOffsets) (bool, error) {
	for topic, parts := range ends {
		starts := sync.OnceValue(func() Listing { return List(ctx, c.Client, First, topic) })
		for p, end := range parts {
			switch o := committed.At(topic, p); {
			case o.Err != nil:
				return false, o.Err
			case o.Next >= 0:
				_, owes := o.Meta.Owed()
				if _, isUnfinished := o.Meta.Unfinished(); o.Next < end || isUnfinished || owes {
					return true, nil
				}
			case end > 0: // no task has read the partition yet, or all of its records were deleted
				if start, err := starts().At(topic, p); err != nil {
					return false, fmt.Errorf("look up the first offset of %s/%d: %w", topic, p, err)
				} else if start < end {
					return true, nil
				}
			}
		}
	}
	return false, nil
}
