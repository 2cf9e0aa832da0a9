package usertopic

import (
	"context"
	"sync/atomic"
)

type readOnlyKey struct{}

// ReadOnly returns a context with which Bind registers no schema. A serde whose schema is missing
// can then only decode.
func ReadOnly(ctx context.Context) context.Context {
	return context.WithValue(ctx, readOnlyKey{}, true)
}

// IsReadOnly reports whether a context comes from ReadOnly.
func IsReadOnly(ctx context.Context) bool { return ctx.Value(readOnlyKey{}) != nil }

type dryRunKey struct{}

// DryRun returns a context with which Bind fails as at a start, but registers no schema.
func DryRun(ctx context.Context) context.Context { return context.WithValue(ctx, dryRunKey{}, true) }

// IsDryRun reports whether a context comes from DryRun.
func IsDryRun(ctx context.Context) bool { return ctx.Value(dryRunKey{}) != nil }

type trialKey struct{}

// Trial returns a context with which Bind adds no version to a user's subject. It registers such a
// schema in a subject of the application.
func Trial(ctx context.Context, app string) context.Context {
	return context.WithValue(ctx, trialKey{}, app)
}

// TrialOf returns the application that Trial was given; empty for other contexts.
func TrialOf(ctx context.Context) string {
	app, _ := ctx.Value(trialKey{}).(string)
	return app
}

// StandIn may point to a *registry.Registry. It then replaces every other one in the process, and
// takes all schemas. A context could not do this, because Topic.Record binds without one.
var StandIn atomic.Pointer[any]
