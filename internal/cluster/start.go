package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// FirstCount returns for how many partitions of a declared input of s its Start holds.
func (c *Cluster) FirstCount(ctx context.Context, s *graph.Sub, in *graph.Input) (int32, error) {
	o, err := c.Offsets(ctx, false)
	if err != nil {
		return 0, err
	}
	topic := in.Full(c.Application)
	return meta.FirstCount(c.Topics.Count(topic), o.ofTopic(topic), o.ofMatches(s, in)), nil
}

// LoadedCount returns how many partitions of a table's topic are loaded first.
func (c *Cluster) LoadedCount(ctx context.Context, topic string) (int32, error) {
	o, err := c.Offsets(ctx, false)
	if err != nil {
		return 0, err
	}
	return meta.LoadedCount(o.ofTopic(topic)), nil
}

func (o *Offsets) ofTopic(topic string) (out []meta.Committed) {
	for p := range o.c.Topics.Count(topic) {
		out = append(out, o.At(topic, p))
	}
	return out
}

func (o *Offsets) ofMatches(s *graph.Sub, anchor *graph.Input) (out []meta.Committed) {
	for _, in := range s.Inputs {
		if in.Match.Anchor == anchor {
			out = append(out, o.ofTopic(in.Name)...)
		}
	}
	return out
}

// Beginning returns the offset at which an input without a committed offset begins.
func (c *Cluster) Beginning(ctx context.Context, topic string, p int32, at graph.Start) (int64, error) {
	if at.Back > 0 {
		at.At = time.Now().UnixMilli() - at.Back
	}
	if at.At > 0 { // brokers take negative times for commands
		offset, err := List(ctx, c.Client, Bound(at.At), topic).At(topic, p)
		if err != nil {
			return 0, fmt.Errorf("look up the offset of %s/%d at %s: %w", topic, p,
				time.UnixMilli(at.At).UTC().Format(time.RFC3339), err)
		}
		return offset, nil
	}
	start, end, err := c.Changelogs.End(ctx, topic, p)
	if err != nil {
		return 0, fmt.Errorf("look up where an input begins: %w", err)
	}
	if at.Latest {
		return end, nil
	}
	return start, nil
}
