package pause

import (
	"context"
	"slices"
)

// `backfill --all` leaves the application paused until its savepoint is restored. That is the
// operator's pause, so `status` shows it, and `resume` gives the repair up.

// Repair marks such a pause.
type Repair struct {
	Savepoint string // its id
	// Replaced is the pause that the operator had begun before. It holds again after the restore.
	Replaced *Request `json:",omitzero"`
}

// OfOperator returns the operator's pause, or nil.
func (c *Client) OfOperator(ctx context.Context) (*Pause, error) {
	all, err := c.List(ctx)
	i := slices.IndexFunc(all, func(p Pause) bool { return p.Name == Operator })
	if i < 0 {
		return nil, err
	}
	return &all[i], err
}

// HoldForRestore pauses the application until the restore of a savepoint. The caller has a lease.
func (c *Client) HoldForRestore(ctx context.Context, savepoint, reason string) error {
	c.began.Store(nil) // a `resume` during the recomputation was not meant for this pause
	earlier, err := c.OfOperator(ctx)
	if err != nil {
		return err
	}
	repair := &Repair{Savepoint: savepoint}
	if earlier != nil && earlier.Repair != nil {
		repair.Replaced = earlier.Repair.Replaced
	} else if earlier != nil {
		repair.Replaced = &earlier.Request
	}
	p, err := c.Set(ctx, Operator, Request{Holder: Operator, Reason: reason, NoDrain: true, Repair: repair})
	if err == nil {
		_, err = c.Wait(ctx, p)
	}
	return err
}

// EndRepair undoes HoldForRestore. It leaves any other pause.
func (c *Client) EndRepair(ctx context.Context) error {
	p, err := c.OfOperator(ctx)
	if err != nil || p == nil || p.Repair == nil {
		return err
	}
	if p.Repair.Replaced == nil {
		return c.Remove(ctx, Operator)
	}
	_, err = c.Set(ctx, Operator, Request{Holder: Operator, Reason: p.Repair.Replaced.Reason, NoDrain: true})
	return err
}
