// Package stale carries the bound of a stale read down a query, and the age of its result back.
package stale

import (
	"context"
	"time"
)

type key struct{}

type permit struct {
	maxAge time.Duration
	note   func(age time.Duration)
}

// Allow returns a context whose queries standbys may answer, if maxAge is positive. note is called
// before the entries of each standby, on the goroutine of the query.
func Allow(ctx context.Context, maxAge time.Duration, note func(age time.Duration)) context.Context {
	return context.WithValue(ctx, key{}, permit{maxAge, note})
}

// MaxAge returns the bound of a context. ok is false if only owners may answer.
func MaxAge(ctx context.Context) (maxAge time.Duration, ok bool) {
	p, _ := ctx.Value(key{}).(permit)
	return p.maxAge, p.maxAge > 0
}

// Note says that a standby of the given age answers.
func Note(ctx context.Context, age time.Duration) {
	if p, ok := ctx.Value(key{}).(permit); ok {
		p.note(age)
	}
}
