// Package wait polls for a condition that nothing announces. A wait fails at its time limit, or when
// a process that it depends on ends, and then shows the end of that process's log:
//
//	wait.For{What: "PostgreSQL", Limit: time.Minute, Watch: []*child.Process{server}}.Require(t, ping)
package wait

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/integration/child"
)

// ErrLimit is in the error of a wait that has reached its Limit.
var ErrLimit = errors.New("timed out")

var errFalse = errors.New("the condition is false")

// For describes a wait.
type For struct {
	What  string           // follows "wait for" in errors
	Limit time.Duration    // zero means no limit; it does not interrupt a check that blocks
	Every time.Duration    // the pause between two checks; zero means 100 ms
	Watch []*child.Process // the wait fails if one of them ends, with any status
}

// Until calls check until it returns nil, at least once and in the caller's goroutine. If the wait
// fails, the error wraps the cause and quotes the last error of check.
func (f For) Until(ctx context.Context, check func() error) error {
	began := time.Now()
	for {
		// Look at the processes first: one may meet the condition and end just after a check.
		cause := f.checkAlive()
		last := check()
		if last == nil {
			return nil
		}
		if final, ok := errors.AsType[aborted](last); ok {
			return final.error
		}
		if cause == nil {
			cause = f.pause(ctx, began)
		}
		if cause != nil {
			return fmt.Errorf("wait for %s (last check: %v): %w", f.What, last, cause)
		}
	}
}

// UntilTrue is Until for a condition that gives no reason.
func (f For) UntilTrue(ctx context.Context, holds func() bool) error {
	return f.Until(ctx, func() error {
		if !holds() {
			return errFalse
		}
		return nil
	})
}

// Require is Until for a test, which it ends if the wait fails. It also works in a cleanup, when the
// test's context has ended.
func (f For) Require(t testing.TB, check func() error) {
	t.Helper()
	if err := f.Until(context.Background(), check); err != nil {
		t.Fatal(err)
	}
}

// RequireTrue is Require for a condition that gives no reason.
func (f For) RequireTrue(t testing.TB, holds func() bool) {
	t.Helper()
	if err := f.UntilTrue(context.Background(), holds); err != nil {
		t.Fatal(err)
	}
}

// Abort marks the error of a check as final: the wait returns err at once. Abort(nil) is nil.
func Abort(err error) error {
	if err == nil {
		return nil
	}
	return aborted{err}
}

type aborted struct{ error }

func (f For) checkAlive() error {
	var ended []error
	for _, p := range f.Watch {
		ended = append(ended, p.CheckAlive())
	}
	return errors.Join(ended...)
}

// pause returns nil when the next check is due, or else why there will be none. A check may have
// blocked because a process ended meanwhile, so the error also reports such a process.
func (f For) pause(ctx context.Context, began time.Time) error {
	if f.Limit != 0 && time.Since(began) >= f.Limit {
		return errors.Join(fmt.Errorf("%w after %v", ErrLimit, f.Limit), f.checkAlive())
	}
	select {
	case <-time.After(cmp.Or(f.Every, 100*time.Millisecond)):
		return nil
	case <-ctx.Done():
		return errors.Join(context.Cause(ctx), f.checkAlive())
	}
}
