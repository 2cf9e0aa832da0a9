package pause

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/cluster"
)

// AwaitTasks returns when all tasks are open, so that a pause would not keep the others waiting for
// a restore. It stops no task: its request has no limits, and leaves the stage Approaching when all
// tasks have acknowledged it. Nothing is awaited in an empty group.
//
// A member of 0.3.0 that a rebalance hides takes the request for a pause. That loses nothing, and
// ends with cluster.ErrOldMember when the group is stable.
//
// waits is called when there is another reason to wait. Call Prepare before.
func (c *Client) AwaitTasks(ctx context.Context, holder string, waits func(why string)) error {
	if n, err := c.Members(ctx); err != nil || n == 0 {
		return err
	}
	r := Request{Holder: holder, Reason: "it waits until all tasks run, and stops none", At: Offsets{}, StopsNone: true}
	l := c.NewLease(ctx, holder)
	defer l.Release(ctx) // or it expires
	p, err := l.set(ctx, r)
	for told, tick := "", time.After(time.Second); err == nil; {
		entries, changed := c.log.Entries()
		// Tasks on their way to the offsets of another pause acknowledge nothing. Another wait for the
		// tasks has no offsets, and must not end this one (TestTwoWaitsForTasksBothOutlastARestore).
		isOnItsWay := func(x Pause) bool { return x.Stage == Approaching && !x.StopsNone }
		if p, err = c.latest(p); err != nil || p.Stage > Approaching || slices.ContainsFunc(parse(entries), isOnItsWay) {
			return err
		}
		if p.Waits != told {
			told = p.Waits
			waits(told)
		}
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-changed:
		case <-tick:
			var n int
			n, err = c.Members(ctx)
			isEmpty := err == nil && n == 0
			if isEmpty || errors.Is(err, cluster.ErrOldMember) {
				return err
			}
			tick = time.After(time.Second)
		}
	}
	return fmt.Errorf("wait for the tasks of %s: %s: %w", c.cluster.Application,
		cmp.Or(p.Waits, "no instance has answered; the one with the first task may be dead"), err)
}
