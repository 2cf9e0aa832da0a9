package kolk

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"

	"github.com/kolkstreams/kolk/internal/engine/current"
)

// guardedHooks calls the hooks that belong to no record. They only observe, so after a panic the
// App can stop in order, with a commit. Run then returns the panic.
type guardedHooks struct {
	*Hooks
	log    *slog.Logger
	intact context.Context // ends with the first panic as its cause
	fail   context.CancelCauseFunc
}

func guardHooks(hooks *Hooks, log *slog.Logger) *guardedHooks {
	h := &guardedHooks{Hooks: hooks, log: log}
	h.intact, h.fail = context.WithCancelCause(context.Background())
	return h
}

// catch is deferred around the call of a hook.
func (h *guardedHooks) catch(name string) {
	p := recover()
	if p == nil || h.err() != nil {
		return
	}
	err := fmt.Errorf("kolk: Hooks.%s: %w", name, &current.PanicError{Value: p})
	h.log.Error("stopping after an error", "error", err, "stack", string(debug.Stack()))
	h.fail(err)
}

// err returns the first panic, or nil.
func (h *guardedHooks) err() error { return context.Cause(h.intact) }

// untilPanic calls run with a context that a panic ends.
func (h *guardedHooks) untilPanic(ctx context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.intact, cancel)()
	err := run(ctx)
	if err != nil {
		return err
	}
	return h.err()
}
