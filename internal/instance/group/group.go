// Package group carries the name of the application's group in the context of a record, from a
// worker to package tracing.
package group

import "context"

type key struct{}

// With returns a context with the name.
func With(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, key{}, name)
}

// Of returns the name; nothing if ctx is nil or has none.
func Of(ctx context.Context) (name string) {
	if ctx != nil {
		name, _ = ctx.Value(key{}).(string)
	}
	return name
}
