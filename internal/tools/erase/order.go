package erase

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state"
)

// upstream returns the nodes that write a store, and all that feed them.
func (p *pass) upstream(d *state.Decl) []*graph.Node {
	return p.flow.Upstream(nil, p.flow.Writers[d.Name]...)
}

// upstreamFirst returns all stores, each after those that feed it. The second store of an operator
// comes after its first.
func (p *pass) upstreamFirst() (all []*state.Decl) {
	for _, g := range p.Cluster.Graph.Globals {
		all = append(all, g.Store)
	}
	depth := make(map[*state.Decl]int)
	for _, sub := range p.Cluster.Resolved().Subs {
		for _, d := range sub.Stores {
			all = append(all, d)
			depth[d] = 2 * len(p.upstream(d))
			if first := d.Layout.Erasure.Like; first != nil {
				depth[d] = 2*len(p.upstream(first)) + 1
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *state.Decl) int { return depth[a] - depth[b] })
	return all
}

// groupedTable returns Store.table.
func (p *pass) groupedTable(s *Store) *Store {
	if s.decl.Layout.Erasure.IsMember == nil || s.Skipped == leftOut {
		return nil
	}
	for _, n := range p.upstream(s.decl) { // the nearest first
		table := p.store(n.WrittenStore)
		if table == nil || table.decl.Layout.IsInternal || table.decl.Derived || table.decl == s.decl.Layout.Erasure.Like {
			continue
		}
		if table.Skipped != "" || table.Refused != "" {
			return nil
		}
		return table
	}
	return nil
}

// awaitUpstream returns when the records that the application has sent towards a store so far are
// processed and committed.
func (p *pass) awaitUpstream(ctx context.Context, s *Store) error {
	var inputs []*graph.Input
	for _, n := range p.upstream(s.decl) {
		if in := p.flow.Input[n]; in != nil && len(p.flow.Before[n]) > 0 {
			inputs = append(inputs, in)
		}
	}
	if len(inputs) == 0 {
		return nil
	}
	depth := func(in *graph.Input) int { return len(p.flow.Upstream(nil, in.Node)) }
	slices.SortStableFunc(inputs, func(a, b *graph.Input) int { return depth(a) - depth(b) })
	return await(ctx, p.Cluster, inputs, p.Wait)
}

// Await returns when the records are processed that the topics of correction.Plan.Awaits have now.
func Await(ctx context.Context, c *cluster.Cluster, topics []string, wait time.Duration) error {
	var inputs []*graph.Input
	for _, topic := range topics {
		inputs = append(inputs, &graph.Input{Topic: graph.Topic{Name: topic}, Node: new(graph.Node), Linked: true})
	}
	return await(ctx, c, inputs, wait)
}

// await waits for one input after the other.
func await(ctx context.Context, c *cluster.Cluster, inputs []*graph.Input, wait time.Duration) error {
	barrier := progress.NewBarrier(slices.Collect(slices.Chunk(inputs, 1))...)
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		survey, err := survey(ctx, c, inputs)
		if err == nil && barrier.Pass(survey) {
			return nil
		}
		if retry.Sleep(ctx, 200*time.Millisecond) {
			continue
		}
		if err == nil {
			err = fmt.Errorf("its inputs lag by %d offsets", barrier.Left(survey))
		}
		return fmt.Errorf("records in flight were not processed within --wait: %w", err)
	}
}

// survey reads the offsets before the ends, which then include all that the offsets have caused.
func survey(ctx context.Context, c *cluster.Cluster, inputs []*graph.Input) (*progress.Survey, error) {
	committed, err := c.Committed(ctx, false)
	if err != nil {
		return nil, err
	}
	ends, err := c.Ends(ctx, inputs)
	var all []progress.Partition
	for _, in := range inputs {
		topic := in.Full(c.Application)
		for partition, end := range ends[topic] {
			o := committed.At(topic, partition)
			all = append(all, progress.Partition{Input: in, Next: o.Next, End: end, Meta: &o.Meta, Limit: engine.NoLimit,
				TopicPartition: progress.TopicPartition{Topic: topic, Partition: partition}})
		}
	}
	return progress.OffsetsOnly(all), err
}
