package operator

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
)

// VersionedTable returns the function that turns the records of a topic into versions of rows. Each
// version is valid from the record's time on. Records that the store refuses are dropped.
// old reports whether updates need the version that was valid before.
func VersionedTable[K comparable, V any](
	t *engine.Context, n *graph.Node, rows state.Versions[K, V], old bool, next engine.Receive[K, Change[V]],
) SourceReceive[K, V] {
	isNull, noKeys, expired := IsNull[V](), t.Drops().Of(n, string(processor.NullKey)),
		t.Drops().Of(n, string(processor.Expired))
	recordsIn := t.Drops().Node(n).OwnRecordsIn()
	return func(r *engine.Rec, k K, v V, null bool) {
		*recordsIn++
		if r.NullKey {
			noKeys.Drop(r)
			return
		}
		c := Change[V]{New: v, HasNew: !null && (isNull == nil || !isNull(v))}
		t.Current().SetNode(n)
		previous, had, done := rows.Write(k, v, c.HasNew, r.Time)
		if done == state.Refused {
			expired.Drop(r)
			return
		}
		if c.OnlyHistory = done == state.Past; old {
			c.Old, c.HasOld = previous, had
		}
		next(r, k, c)
	}
}

// Newest returns the Lookup of a versioned table's newest rows.
func Newest[K comparable, V any](rows state.Versions[K, V]) Lookup[K, V] {
	return func(_ *engine.Rec, k K) (V, int64, bool, bool) {
		v, from, ok := rows.Latest(k)
		return v, from, ok, true
	}
}

// AsOf returns the Lookup of a versioned table that finds the version valid at the record's time.
func AsOf[K comparable, V any](rows state.Versions[K, V]) Lookup[K, V] {
	return func(r *engine.Rec, k K) (V, int64, bool, bool) {
		v, from, ok := rows.At(k, r.Time)
		return v, from, ok, true
	}
}

// OnlyNewest drops updates that do not change the newest version of a row. Joins need it, because
// they join newest versions.
func OnlyNewest[K comparable, V any](
	t *engine.Context, n *graph.Node, next engine.Receive[K, Change[V]],
) engine.Receive[K, Change[V]] {
	late := t.Drops().Misses(n, string(processor.RowNewer), string(processor.Late)).Harmless()
	return func(r *engine.Rec, k K, c Change[V]) {
		if c.OnlyHistory {
			late.Miss(r)
			return
		}
		next(r, k, c)
	}
}
