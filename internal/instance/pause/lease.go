package pause

import (
	"cmp"
	"context"
	"crypto/rand"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// LeaseTime is for how long a leased pause outlives its holder.
	LeaseTime = 15 * time.Second
	// holdWithin is how long a leased pause without offsets may take to hold. The tasks that have
	// stopped wait meanwhile, perhaps for a long restore.
	holdWithin = 2 * time.Minute
)

// Lease is a pause that ends with its holder. One goroutine may use it.
type Lease struct {
	Held
	c       *Client
	name    string
	pause   atomic.Pointer[Pause]
	release func() (time.Duration, error)
}

// Take pauses the application beside all other pauses, and returns when that holds. The lease is
// renewed until Release, or until ctx ends.
func (c *Client) Take(ctx context.Context, r Request) (*Lease, error) {
	if err := c.Prepare(ctx); err != nil {
		return nil, err
	}
	l := c.NewLease(ctx, r.Holder)
	if err := l.Move(ctx, r); err != nil {
		l.Release(ctx) // or it expires
		return nil, err
	}
	return l, nil
}

// NewLease returns a lease that pauses nothing before Move. Call Prepare before.
func (c *Client) NewLease(ctx context.Context, holder string) *Lease {
	l := &Lease{c: c, name: holder + "-" + rand.Text()[:10]}
	began, stop := time.Now(), make(chan struct{})
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-stop:
				return
			case <-ctx.Done():
			case <-time.After(LeaseTime / 5):
			}
			if p := l.pause.Load(); p != nil {
				c.log.Put(ctx, map[string]any{p.key(leaseNote): note{ID: p.ID}}) // Check finds out if it was too late
			}
		}
	})
	l.release = sync.OnceValues(func() (time.Duration, error) {
		close(stop)
		renewing.Wait()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), LeaseTime)
		defer cancel()
		err := c.log.Put(ctx, (&Pause{Name: l.name}).tombstones())
		return time.Since(began), err
	})
	return l
}

// Move replaces the request without a gap, and returns when the new one holds.
func (l *Lease) Move(ctx context.Context, r Request) error {
	if len(r.At)+len(r.Others) == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cmp.Or(r.Within, holdWithin))
		defer cancel()
	}
	p, err := l.set(ctx, r)
	if err == nil {
		l.Held, err = l.c.Wait(ctx, p)
	}
	return err
}

func (l *Lease) set(ctx context.Context, r Request) (Pause, error) {
	r.Lease = LeaseTime.Milliseconds()
	p, err := l.c.Set(ctx, l.name, r)
	l.pause.Store(&p)
	return p, err
}

// Check returns nil if the pause has held from Take or Move until now.
func (l *Lease) Check(ctx context.Context) error { return l.c.Check(ctx, *l.pause.Load(), l.Held) }

// Release ends the pause, also after the context has ended, and returns how long it was.
func (l *Lease) Release(context.Context) (paused time.Duration, err error) { return l.release() }
