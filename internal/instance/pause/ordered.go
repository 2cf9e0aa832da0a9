package pause

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// StoreInOrder is Store for a request that Plan has completed with the same graph.
//
// Under traffic, tasks pass the planned ends before they learn of the pause, each by another
// distance. Draining up to there would break the order of an Ordered topology. So the ends are
// looked up again during a plain pause. within is its Request.Within.
func (c *Client) StoreInOrder(ctx context.Context, g *graph.Graph, r Request, within time.Duration) (Pause, error) {
	isAtEnds := r.At != nil && len(r.At) == 0
	if !isAtEnds {
		return c.Store(ctx, r)
	}
	committed, err := c.Committed(ctx, false)
	if err != nil {
		return Pause{}, err
	}
	isSorted := func(o cluster.Offset) bool { return o.Meta.Cursor != nil } // the graph may be empty
	if !g.IsOrdered && !slices.ContainsFunc(committed, isSorted) {
		return c.Store(ctx, r)
	}
	lease, err := c.Take(ctx, Request{Holder: "pause-at-end", Reason: r.Reason, Within: within})
	if err != nil {
		return Pause{}, fmt.Errorf("no pause was stored; try again when all tasks run: %w", err)
	}
	defer lease.Release(ctx) // or it expires
	r, err = c.Plan(ctx, g, r)
	if err != nil {
		return Pause{}, err
	}
	return c.Store(ctx, r)
}
