// Package group carries the name of the application's group in the context of a record, from a
// worker to package tracing. It also marks the records of App.Send.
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

type sendingKey struct{}

// Sending returns the context for the records of App.Send.
func Sending(ctx context.Context) context.Context { return context.WithValue(ctx, sendingKey{}, true) }

// IsSending reports whether a context is a result of Sending.
func IsSending(ctx context.Context) bool { return ctx.Value(sendingKey{}) != nil }
