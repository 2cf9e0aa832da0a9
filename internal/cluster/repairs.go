package cluster

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/repair"
)

// Situation returns Config.Repairs, with what the brokers tell of the inputs. It only serves
// advice, so a request that fails leaves those facts unknown.
func (c *Cluster) Situation(ctx context.Context) repair.Situation {
	offsets, err := c.Offsets(ctx, false)
	if err != nil {
		return c.Repairs
	}
	return offsets.Situation(ctx)
}

// Situation is Cluster.Situation for these offsets. It implements upgrade.Repairs.
func (o *Offsets) Situation(ctx context.Context) repair.Situation {
	c, s := o.c, o.c.Repairs
	inputs := slices.DeleteFunc(c.Resolved().Inputs(), func(in *graph.Input) bool {
		return in.IsInternal() || c.Topics.IsMissing(in.Name)
	})
	var topics []string
	for _, in := range inputs {
		topics = append(topics, in.Name)
	}
	if len(topics) == 0 { // List would ask for all topics
		return s
	}
	starts := List(ctx, c.Client, First, topics...)
	for _, in := range inputs {
		for partition := range c.Topics.Count(in.Name) {
			first, err := starts.At(in.Name, partition)
			if err != nil {
				return c.Repairs
			}
			committed := o.At(in.Name, partition)
			s.IsRestored = s.IsRestored || committed.Meta.RestoredAt() > 0
			if mayBeCut(in, first, &committed.Meta) && !slices.Contains(s.Cut, in.Name) {
				s.Cut = append(s.Cut, in.Name)
			}
		}
	}
	settings, _ := ReadSettings(ctx, c.Client, topics...)
	s.Compacted = slices.DeleteFunc(topics, func(topic string) bool { return !settings[topic].Compacts })
	s.KnowsInputs = true
	return s
}

// mayBeCut reports whether a partition, whose first offset is given, may not begin where the
// application did.
func mayBeCut(in *graph.Input, first int64, m *meta.Meta) bool {
	_, knowsStart := m.Source.Began.Get()
	hasUnknownStart := in.Start != (graph.Start{}) && !knowsStart
	return first > 0 || hasUnknownStart
}
