package pause

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// StoreInOrder is Store for a request that Plan has completed with the same graph.
//
// Under traffic, tasks pass the planned ends before they learn of the pause, each by another
// distance. Draining up to there would break the order of an Ordered topology. So the ends are
// looked up again during a plain pause.
func (c *Client) StoreInOrder(ctx context.Context, g *graph.Graph, r Request) (Pause, error) {
	isAtEnds := r.At != nil && len(r.At) == 0
	if !g.IsOrdered || !isAtEnds {
		return c.Store(ctx, r)
	}
	lease, err := c.Take(ctx, Request{Holder: "pause-at-end", Reason: r.Reason})
	if err != nil {
		return Pause{}, err
	}
	defer lease.Release(ctx) // or it expires
	r, err = c.Plan(ctx, g, r)
	if err != nil {
		return Pause{}, err
	}
	return c.Store(ctx, r)
}
