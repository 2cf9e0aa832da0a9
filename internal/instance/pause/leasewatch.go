package pause

import (
	"context"
	"fmt"
	"time"
)

// LeaseWatch tells live leases from dead ones, for a process that runs no instance yet. Like an
// instance, it goes by the renewals that it sees, and not by the clock of their writer.
type LeaseWatch struct {
	c           *Client
	holder      string
	first, last map[string]renewal // by the name of the lease
}

// WatchLeases returns a watch over the leases of a holder. One goroutine may use it.
func (c *Client) WatchLeases(holder string) *LeaseWatch {
	return &LeaseWatch{c: c, holder: holder, first: make(map[string]renewal), last: make(map[string]renewal)}
}

// Look removes the leases that have expired, and returns the others. areAlive is set if each was
// renewed since the watch first saw it.
func (w *LeaseWatch) Look(ctx context.Context) (left []Pause, areAlive bool, err error) {
	err = w.c.read(ctx)
	if err != nil {
		return nil, false, err
	}
	all, _ := w.c.OfHolder(w.holder)
	areAlive = true
	for _, p := range all {
		now := renewal{p.renewed.Offset, time.Now()}
		switch last, isKnown := w.last[p.Name]; {
		case !isKnown:
			w.first[p.Name], w.last[p.Name] = now, now
		case last.offset != now.offset:
			w.last[p.Name] = now
		case now.at.Sub(last.at) >= p.lease():
			err = w.c.log.Put(ctx, p.tombstones())
			if err != nil {
				return nil, false, fmt.Errorf("remove the expired pause %s: %w", p.Name, err)
			}
			continue
		}
		left = append(left, p)
		areAlive = areAlive && w.first[p.Name].offset != now.offset
	}
	return left, areAlive, nil
}
