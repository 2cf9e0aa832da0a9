package pause

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// stopWithin is how long running tasks may take to learn of a pause, and to commit.
const stopWithin = 5 * time.Second

// StoreInOrder is Store for a request that Plan has completed with the same graph.
//
// Under traffic, tasks can pass the planned offsets before they learn of the pause, each by another
// distance. Draining up to there would break the order of an Ordered topology. So the offsets are
// settled during a short pause without any. within limits that for the ends.
func (c *Client) StoreInOrder(ctx context.Context, g *graph.Graph, r Request, within time.Duration) (Pause, error) {
	if r.At == nil {
		return c.Store(ctx, r)
	}
	committed, err := c.Committed(ctx, false)
	if err != nil {
		return Pause{}, err
	}
	isSorted := func(o cluster.Offset) bool { return o.Meta.Cursor != nil } // the graph may be empty
	switch {
	case !g.IsOrdered && !slices.ContainsFunc(committed, isSorted):
		return c.Store(ctx, r)
	case len(r.At) == 0:
		return c.storeAtEnds(ctx, g, r, within)
	}
	return c.storeUnlessPassed(ctx, g, r)
}

// storeAtEnds looks the ends up again during a plain pause.
func (c *Client) storeAtEnds(ctx context.Context, g *graph.Graph, r Request, within time.Duration) (Pause, error) {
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

// storeUnlessPassed stops the tasks where they are, and then stores the request. If one of them has
// passed an offset that the request names, it stores a plain pause instead, and Confirm fails.
func (c *Client) storeUnlessPassed(ctx context.Context, g *graph.Graph, r Request) (Pause, error) {
	err := c.Prepare(ctx)
	if err != nil {
		return Pause{}, err
	}
	entries, _ := c.log.Entries()
	// A pause that has yet to drain would take the stopped tasks for drained ones.
	isDisturbed := func(p Pause) bool {
		isOtherOnItsWay := p.Name != Operator && p.Stage < Stopping
		return isOtherOnItsWay || r.repeats(p)
	}
	if slices.ContainsFunc(parse(entries), isDisturbed) {
		return c.Store(ctx, r)
	}

	// A caller that has stopped waiting still expects the pause to be stored.
	ctx, cancel := outlast(ctx, 2*stopWithin)
	defer cancel()

	// A pause that drains could itself take an input past its offset.
	stop := Request{Holder: "pause-at", Reason: r.Reason, NoDrain: true, Within: stopWithin}
	lease := c.NewLease(ctx, stop.Holder)
	defer lease.Release(ctx)  // or it expires
	_ = lease.Move(ctx, stop) // a task that restores, or has no instance, must not prevent the pause

	committed, err := c.Committed(ctx, false)
	if err != nil {
		return Pause{}, err
	}
	if passed(r.At, committed) != nil { // TestPauseAtACutThatIsPassedMeanwhileKeepsTheOrder
		p, err := c.Store(ctx, Request{Holder: r.Holder, Reason: r.Reason})
		p.At = r.At // for Confirm
		return p, err
	}
	if passed(r.Others, committed) != nil { // TestPauseAtOffsetsLooksUpEndsAgainThatArePassedMeanwhile
		again, err := c.Plan(ctx, g, r)
		if err == nil { // otherwise the old ends are better than no pause
			r = again
		}
	}
	return c.Store(ctx, r)
}

// outlast returns a context that ends some time after its parent.
func outlast(parent context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(parent))
	stop := context.AfterFunc(parent, func() { time.AfterFunc(by, cancel) })
	return ctx, func() {
		stop()
		cancel()
	}
}

// repeats reports whether p is the operator's pause, and has the offsets that the request names.
func (r Request) repeats(p Pause) bool {
	return p.Name == Operator && len(r.At) > 0 && maps.EqualFunc(p.At, r.At, maps.Equal)
}
