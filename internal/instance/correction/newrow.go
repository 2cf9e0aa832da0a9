package correction

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/worker"
)

// readUpstreamTime sets upstreamTime, for a row with a TTL downstream of another task. An idle
// task learns that time only once it has a row to expire.
func (x *correction) readUpstreamTime(ctx context.Context) error {
	if x.Op != Set || x.main.Decl.TTL == 0 || !slices.ContainsFunc(x.sub.Inputs, (*graph.Input).HasUpstream) {
		return nil
	}
	c := x.in.Cluster()
	committed, err := c.Committed(ctx, false)
	if err != nil {
		return fmt.Errorf("%w: %w", worker.ErrTryAgain, err)
	}
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Links, c.Resolved().Subs...)
	sources := make(map[string]bool)
	for _, n := range flow.Upstream(nil, flow.Writers[x.Store]...) {
		if in := flow.Input[n]; in != nil && !in.HasUpstream() {
			sources[in.Full(c.Application)] = true
		}
	}
	var times []int64
	for _, o := range committed {
		if sources[o.Topic] && o.Meta.PartitionTime >= 0 {
			times = append(times, o.Meta.PartitionTime)
		}
	}
	if len(times) > 0 {
		x.upstreamTime = slices.Min(times)
	}
	return nil
}

// mayBeAdded refuses a new row that would expire at once. Only the task's goroutine may call it.
func (x *correction) mayBeAdded(task *worker.Task) error {
	ttl, at := x.main.Decl.TTL, task.Clocks().View().TimeOfNewRow(x.main.slot)
	wouldExpire := at < 0 || x.upstreamTime-at >= ttl
	if ttl == 0 || len(x.main.found) > 0 || !wouldExpire {
		return nil
	}
	return fmt.Errorf("the key is new, and would expire at once, because task %s has no recent event time; "+
		"produce a record of the key instead", x.plan.Task)
}
