package operator

import (
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// call1 returns a function that calls f, a user's function with one argument. If f fails and the
// node's policy lets the task continue, the policy handles the record and done is false. Callers
// pass a nil record if the argument came with an earlier record; see drops.Counters.Guard.
func call1[A, R any](t *engine.Context, n *graph.Node, f func(A) R) func(*engine.Rec, A) (result R, done bool) {
	if !t.Drops().Guarded(n) {
		return func(_ *engine.Rec, a A) (R, bool) {
			t.Current().SetNode(n)
			return f(a), true
		}
	}
	var in A
	var out R
	run := func() { out = f(in) }
	return func(r *engine.Rec, a A) (R, bool) {
		in = a
		done := t.Drops().Guard(n, r, run)
		return out, done
	}
}

// call2 is call1 for two arguments.
func call2[A, B, R any](
	t *engine.Context, n *graph.Node, f func(A, B) R,
) func(*engine.Rec, A, B) (result R, done bool) {
	if !t.Drops().Guarded(n) {
		return func(_ *engine.Rec, a A, b B) (R, bool) {
			t.Current().SetNode(n)
			return f(a, b), true
		}
	}
	var first A
	var second B
	var out R
	run := func() { out = f(first, second) }
	return func(r *engine.Rec, a A, b B) (R, bool) {
		first, second = a, b
		done := t.Drops().Guard(n, r, run)
		return out, done
	}
}

// guarded returns a function that calls run, inside a guard if the node's policy lets the task
// continue after a panic.
func guarded(t *engine.Context, n *graph.Node, run func()) func(*engine.Rec) (done bool) {
	if !t.Drops().Guarded(n) {
		return func(*engine.Rec) bool {
			t.Current().SetNode(n)
			run()
			return true
		}
	}
	return func(r *engine.Rec) bool { return t.Drops().Guard(n, r, run) }
}

// IsNull returns a function that reports whether a value stands for null, as a nil pointer does. It
// returns nil if V is not a pointer type.
//
//go:noinline
func IsNull[V any]() func(V) bool {
	if reflect.TypeFor[V]().Kind() != reflect.Pointer {
		return nil
	}
	return func(v V) bool {
		var null V
		return any(v) == any(null)
	}
}
