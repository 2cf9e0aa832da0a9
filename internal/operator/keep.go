package operator

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
)

// keep makes a store keep its aggregates decoded until the commit. front is the typed store, which
// the function of n writes. copies is set if the operator uses an aggregate for more than its own
// entry. keep returns nil if the store needs no keeper, or can have none.
func keep(t *engine.Context, n *graph.Node, front any, copies bool) *rows.Keeper {
	slot := slices.IndexFunc(t.Stores(), func(l state.Live) bool { return state.Typed(l) == front })
	if slot < 0 {
		return nil
	}
	s, ok := t.Stores()[slot].(interface{ Keeper() *rows.Keeper })
	if !ok || s.Keeper() == nil {
		return nil
	}
	k, isSent := s.Keeper(), sendsEach(t.Sub, n)
	k.IsSent, k.IsGuarded = k.IsSent || isSent || copies, k.IsGuarded || t.Guarded(n)
	k.Slow = func(bytes int64) {
		why, remedy := whyCopied(k, isSent)
		usertopic.Notice(t.Env().Context, "aggregates of store "+t.Sub.Stores[slot].Name,
			fmt.Sprintf("each record copies %d KiB of them, because %s", bytes>>10, why),
			remedy+"keep a row for each element (docs/large-aggregates.md)")
	}
	return k
}

func whyCopied(k *rows.Keeper, isSent bool) (why, remedy string) {
	switch {
	case k.MustTry():
		return "only the serde can tell whether a record has to be skipped",
			"set Config.OnProcessError to Stop, or use serde.JSON and a type without marshalers, or "
	case k.IsOff():
		return "they are decoded and encoded each time",
			"use a lossless serde and a type that has only exported fields and no interfaces, or "
	case isSent:
		return "every update is sent downstream", "call OnCommit or Final directly on the aggregation, or "
	case k.IsGuarded:
		return "a function that fails must leave them as they were", "set Config.OnProcessError to Stop, or "
	case k.IsInPlace():
		return "few records have the same key between two commits", "raise Config.CommitEvery, or "
	}
	return "sessions, sliding windows or references to shared memory need a copy", ""
}

// sendsEach reports whether anything but OnCommit looks at the updates of an aggregation.
func sendsEach(sub *graph.Sub, n *graph.Node) bool {
	return slices.ContainsFunc(sub.Nodes, func(child *graph.Node) bool {
		switch {
		case !slices.Contains(child.Parents, n):
			return false
		case child.Operator == "COGROUPKSTREAM-MERGE-":
			return sendsEach(sub, child)
		}
		return child.Operator != "KTABLE-ONCOMMIT-" && child.Operator != graph.FinalOperator
	})
}

// settle encodes the aggregates that a task changes in place. OnCommit holds these very values, and
// must not send what a store still has.
func settle(t *engine.Context) {
	for _, l := range t.Stores() {
		if s, ok := l.(interface{ Settle() }); ok {
			s.Settle()
		}
	}
}

// ownValues returns add for aggregates that are changed in place. The aggregate may keep a part of
// the record's value, which others may change later, so add gets a copy.
func ownValues[K comparable, V, A any](k *rows.Keeper, add func(K, V, A) A) func(K, V, A) A {
	own := new(V)
	copyOwn := copier(k, own)
	if copyOwn == nil {
		return add
	}
	return func(key K, v V, a A) A {
		*own = v
		copyOwn()
		return add(key, *own, a)
	}
}

// copier returns the function that makes a variable a copy, or nil if the keeper needs none.
func copier(k *rows.Keeper, variable any) func() {
	if k == nil || !k.IsInPlace() || !k.HasNested() {
		return nil
	}
	v := reflect.ValueOf(variable).Elem()
	switch plan := deep.For(v.Type()); {
	case plan == nil:
		k.IsSent = k.IsSent || !immutable(v.Type())
	case plan.HasReferences():
		return func() { plan.Copy(v) }
	}
	return nil
}
