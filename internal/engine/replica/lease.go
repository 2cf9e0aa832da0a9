package replica

import "context"

// Lease is the right to use a replica, after all earlier leases have ended. If another lease waits
// when one ends, the backends stay open. So a standby becomes a task, or a task a standby, in a
// time that does not depend on the size of the stores. The next user goes through all steps from
// Open on, so no check is left out.
type Lease struct {
	*Replica
	after <-chan struct{}
	ended chan struct{}
}

// Lease returns the next lease, which must be ended. Any goroutine may call it.
func (r *Replica) Lease() *Lease {
	l := &Lease{Replica: r, ended: make(chan struct{})}
	if former := r.lastLease.Swap(l); former != nil {
		l.after = former.ended
	}
	return l
}

// IsLeased reports whether a lease has not ended. Any goroutine may call it.
func (r *Replica) IsLeased() bool { return r.lastLease.Load() != nil }

// Wait returns nil when the replica may be used.
func (l *Lease) Wait(ctx context.Context) error {
	if l.after == nil {
		return nil
	}
	select {
	case <-l.after:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// End waits for the earlier leases. Then it passes the replica on, or closes it.
func (l *Lease) End() {
	_ = l.Wait(context.Background())
	if l.isFilled {
		l.stop()
	}
	if l.lastLease.Load() == l || !l.isFilled || l.checkpoints.err != nil || l.Disk.IsDamaged(l.disk) {
		l.Close()
	}
	l.log = nil // it refers to its user
	l.lastLease.CompareAndSwap(l, nil)
	close(l.ended)
}
