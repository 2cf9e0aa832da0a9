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
// tasks have acknowledged it. Release 598abfd lacks such requests, so nothing is awaited beside it.
//
// waits is called when there is another reason to wait. Call Prepare before.
func (c *Client) AwaitTasks(ctx context.Context, holder string, waits func(why string)) error {
	for {
		if can, err := c.canAwait(ctx, waits); !can {
			return err
		}
		if err := c.awaitTasks(ctx, holder, waits); !errors.Is(err, errRegrouped) {
			return err
		}
	}
}

var errRegrouped = errors.New("its group rebalances, or a member does not tell its release")

// awaitTasks takes its request back with errRegrouped when a member may run release 598abfd.
func (c *Client) awaitTasks(ctx context.Context, holder string, waits func(why string)) error {
	r := Request{Holder: holder, Reason: "it waits until all tasks run, and stops none", At: Offsets{}, StopsNone: true}
	l := c.NewLease(ctx, holder)
	defer l.Release(ctx) // or it expires
	p, err := l.set(ctx, r)
	for told, tick := "", time.After(time.Second); err == nil; {
		entries, changed := c.log.Entries()
		// Tasks on their way to the offsets of another pause acknowledge nothing.
		isOnItsWay := func(x Pause) bool { return x.Holder != holder && x.Stage == Approaching }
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
			var g group
			if g, err = c.group(ctx); err == nil && (g.size == 0 || g.hasFormer || g.hasUnknown) {
				return errRegrouped
			}
			tick = time.After(time.Second)
		}
	}
	return fmt.Errorf("wait for the tasks of %s: %s: %w", c.cluster.Application,
		cmp.Or(p.Waits, "no instance has answered; the one with the first task may be dead"), err)
}

// canAwait waits until all members tell their releases. If they do not, as when a dead one holds up
// a rebalance, it gives up without an error: a pause is safe beside any release.
func (c *Client) canAwait(ctx context.Context, waits func(why string)) (can bool, err error) {
	policy, isTold := patiently, false
	policy.MaxPause = time.Second
	policy.If = func(err error) bool { return errors.Is(err, errRegrouped) || cluster.IsTemporary(err) }
	err = policy.Do(ctx, func() error {
		g, err := members(ctx, c.cluster)
		if err != nil || !g.hasUnknown || g.hasFormer {
			can = err == nil && g.size > 0 && !g.hasFormer
			return err
		}
		if !isTold {
			isTold = true
			waits(errRegrouped.Error())
		}
		return errRegrouped
	})
	if errors.Is(err, errRegrouped) {
		if ctx.Err() == nil {
			return false, nil
		}
		err = fmt.Errorf("wait for the tasks of %s: %w", c.cluster.Application, err)
	}
	return can, err
}
