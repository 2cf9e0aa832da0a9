package operator

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
)

// Global returns the Lookup of a global table. While a record is processed, the Lookup shows the
// table as it was when the record's processing began.
func Global[K comparable, V any](t *engine.Context, store string) Lookup[K, V] {
	table := state.Typed(t.Globals().Store(store)).(state.Table[K, V])
	return func(_ *engine.Rec, key K) (V, int64, bool, bool) {
		v, at, ok := table.Lookup(key)
		return v, at, ok, true
	}
}

// callKey is call2 for a function that may return a key.
func callKey[K comparable, V any, K2 comparable](
	t *engine.Context, n *graph.Node, keyOf func(K, V) (K2, bool),
) func(*engine.Rec, K, V) (Row[K2], bool) {
	return call2(t, n, func(k K, v V) Row[K2] {
		key, ok := keyOf(k, v)
		return Row[K2]{key, ok}
	})
}

// JoinGlobal joins each record with a row of a global table. keyOf returns the key of the row. A
// record without such a key or without a row is dropped, unless joiner keeps it. The record's own
// key may be null.
func JoinGlobal[K comparable, V any, K2 comparable, V2, R any](
	t *engine.Context, n *graph.Node, lookup Lookup[K2, V2], keyOf func(K, V) (K2, bool), joiner Joiner[V, V2, R],
	next engine.Receive[K, R],
) engine.Receive[K, V] {
	isNull, key, call := IsNull[V](), callKey(t, n, keyOf), call2(t, n, joiner.New())
	nulls, missing := t.Drops().Of(n, string(processor.NullValue)), newMissCounters[K2](t, n, nil, !joiner.KeepLeft)
	return func(r *engine.Rec, k K, v V) {
		if isNull != nil && isNull(v) {
			nulls.Drop(r)
			return
		}
		found, done := key(r, k, v)
		if !done {
			return
		}
		var row Row[V2]
		if !found.Exists {
			missing.nullKey(r)
		} else {
			t.Current().SetNode(n)
			if row.Value, _, row.Exists, _ = lookup(r, found.Value); !row.Exists {
				missing.noRowFor(r, found.Value)
			}
		}
		if !row.Exists && !joiner.KeepLeft {
			return
		}
		if v, done := call(r, Row[V]{v, true}, row); done {
			next(r, k, v)
		}
	}
}
