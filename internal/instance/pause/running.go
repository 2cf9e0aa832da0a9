package pause

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
)

// AwaitTasks returns when all tasks are open, so that a pause would not keep the others waiting for
// a restore. It stops no task: its request has offsets that no input reaches, and leaves the stage
// Approaching when all tasks have acknowledged it.
//
// counts has the partitions of inputs that may have no offsets yet. waits is called when there is
// another reason to wait. Call Prepare before.
func (c *Client) AwaitTasks(ctx context.Context, holder string, counts map[string]int32, waits func(why string)) error {
	r := Request{Holder: holder, Reason: "it waits until all tasks run, and stops none", At: Offsets{}, Others: Offsets{}}
	committed, err := c.Committed(ctx, false)
	if err != nil {
		return err
	}
	for _, o := range committed {
		r.Others.Raise(o.Topic, o.Partition, engine.NoLimit)
	}
	for topic, n := range counts {
		for partition := range n {
			r.Others.Raise(topic, partition, engine.NoLimit)
		}
	}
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
			var n int
			if n, err = c.Members(ctx); n == 0 && err == nil {
				return nil
			}
			tick = time.After(time.Second)
		}
	}
	return fmt.Errorf("wait for the tasks of %s: %s: %w", c.cluster.Application,
		cmp.Or(p.Waits, "no instance has answered; the one with the first task may be dead"), err)
}
