package pause

import (
	"context"
	"slices"
)

// During a pause with Request.Backfill, its holder may write changelogs and offsets. So a task that
// was opened before the end of that pause is opened again. Package backfill has the protocol.

// HasBackfill reports whether a pause is that of a backfill.
func (o *Order) HasBackfill() bool {
	return slices.ContainsFunc(o.Pauses, func(p Pause) bool { return p.Backfill != 0 })
}

// backfillsBy returns Backfills for the order that follows o.
func (o *Order) backfillsBy(next *Order) []int64 {
	ended := slices.Clip(o.Backfills)
	for _, p := range o.Pauses {
		continues := slices.ContainsFunc(next.Pauses, func(x Pause) bool { return x.Name == p.Name })
		if p.Backfill != 0 && !continues {
			ended = append(ended, p.Backfill)
		}
	}
	return ended
}

// AwaitAll lets a pause that holds drain again, until the records that wait for MaxIdle are
// processed. The sources stay stopped.
func (l *Lease) AwaitAll(ctx context.Context) error {
	r := l.pause.Load().Request
	r.AwaitsAll = true
	return l.Move(ctx, r)
}

// Reconfirm has all tasks acknowledge the pause of a backfill again, and checks that none has
// committed since it first held. From now on, Check does not wait for stable offsets.
func (l *Lease) Reconfirm(ctx context.Context) error {
	first, r := l.Offsets, l.pause.Load().Request
	r.NoDrain = true
	err := l.Move(ctx, r)
	if err != nil {
		return err
	}
	l.Offsets = first
	return l.Check(ctx)
}

// holdsOffsets reports whether the request is from Reconfirm. Its holder has the offsets in an open
// transaction, and would wait for itself.
func (r *Request) holdsOffsets() bool { return r.Backfill != 0 && r.NoDrain }
