package operator

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
)

// JoinTable joins each record with the table's row of the same key. A record without a row is
// dropped. If reason is not nil, it gives the reason that is counted.
func JoinTable[K comparable, V, V2, R any](
	t *engine.Context, n *graph.Node, lookup Lookup[K, V2], reason MissReason[K], f func(V, V2) R,
	next engine.Receive[K, R],
) engine.Receive[K, V] {
	in, missing, call := newInputFilter[K, V](t, n), newMissCounters(t, n, reason, true), call2(t, n, f)
	return func(r *engine.Rec, k K, v V) {
		if r.NullKey {
			*in.recordsIn++
			missing.nullKey(r)
			return
		}
		if in.reject(r, v) {
			return
		}
		t.Current().SetNode(n)
		row, _, ok, done := lookup(r, k)
		switch {
		case !done:
			return
		case !ok:
			missing.noRowFor(r, k)
			return
		}
		if v, done := call(r, v, row); done {
			next(r, k, v)
		}
	}
}

// LeftJoinTable joins each record with the table's row of the same key. f gets nil if there is no
// row, or if the record has no key.
func LeftJoinTable[K comparable, V, V2, R any](
	t *engine.Context, n *graph.Node, lookup Lookup[K, V2], reason MissReason[K], f func(V, *V2) R,
	next engine.Receive[K, R],
) engine.Receive[K, V] {
	isNull, nulls, missing, call := IsNull[V](), t.Drops().Of(n, string(processor.NullValue)),
		newMissCounters(t, n, reason, false), call2(t, n, f)
	var rows Copies[V2]
	return func(r *engine.Rec, k K, v V) {
		if isNull != nil && isNull(v) {
			nulls.Drop(r)
			return
		}
		var row *V2
		if r.NullKey {
			missing.nullKey(r)
		} else {
			t.Current().SetNode(n)
			x, _, ok, done := lookup(r, k)
			if !done {
				return
			}
			if ok {
				row = rows.Of(x)
			} else {
				missing.noRowFor(r, k)
			}
		}
		if v, done := call(r, v, row); done {
			next(r, k, v)
		}
	}
}
