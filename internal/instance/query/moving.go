package query

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/state"
)

// MoveWithin is how long a query waits for a task that is moving or being restored. That covers a
// handover in a deploy. To cover a full restore or a failover, handlers would have to pile up.
const MoveWithin = 5 * time.Second

// askPatiently is askOnce, repeated while the task is on its way.
func (v view) askPatiently(ctx context.Context, partition int32, q *state.Question,
	visit func(state.Found) bool) error {
	began, hasBegun := time.Now(), false
	noted := func(f state.Found) bool {
		hasBegun = true
		return visit(f)
	}
	// A second attempt would repeat the entries that were visited.
	mayRepeat := func(err error) bool {
		return !hasBegun && state.Passes(err) && time.Since(began) < v.s.cfg.MoveWithin
	}
	first := v.askOnce(ctx, partition, q, noted)
	if !mayRepeat(first) {
		return first
	}
	end, err := v.s.delayed.take()
	if err != nil {
		return first // it says more than ErrBusy
	}
	defer end()
	v.s.Callers.Begin()
	defer v.s.Callers.End()
	err = retry.Policy{If: mayRepeat, Pause: 10 * time.Millisecond, MaxPause: 200 * time.Millisecond}.Do(ctx,
		func() error { return v.askOnce(ctx, partition, q, noted) })
	if err != nil && ctx.Err() != nil && !hasBegun && !state.Passes(err) { // ctx has ended during an attempt
		return fmt.Errorf("%w: %w", err, first)
	}
	return err
}
