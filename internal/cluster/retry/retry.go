// Package retry has the one loop that repeats a failed call, and the one sleep that a context ends.
//
// A caller always gets the error of its last attempt, so that it can name the cause of an outage.
package retry

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Policy says which calls are repeated, how often, and for how long.
type Policy struct {
	// If reports whether an error may pass. If it is nil, every error may.
	If func(error) bool
	// Pause follows the first attempt. It doubles with each further one, up to MaxPause.
	Pause, MaxPause time.Duration
	// Within is the time after which no failed call is repeated. With 0, only the context limits it.
	Within time.Duration
}

// Do calls f at least once, and returns its last error. If the end of ctx has prevented another
// attempt, the error also wraps that of ctx.
func (p Policy) Do(ctx context.Context, f func() error) error {
	for began, pause := time.Now(), p.Pause; ; pause = max(p.Pause, min(2*pause, p.MaxPause)) {
		err := f()
		switch {
		case err == nil || p.If != nil && !p.If(err) || p.Within > 0 && time.Since(began) >= p.Within:
			return err
		case Sleep(ctx, pause):
		case errors.Is(err, ctx.Err()):
			return err
		default:
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// Sleep waits for a time, or until ctx ends. It reports whether ctx has not ended.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
