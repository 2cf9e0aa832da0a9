package operator

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/processor"
)

// Lookup reads a row of a table and the event time of its last update. done is false if a user's
// function failed on the way and the policy has handled the record r. If r is nil, no record fails,
// and the row counts as deleted.
type Lookup[K comparable, V any] func(r *engine.Rec, k K) (v V, at int64, ok, done bool)

// Stored returns the Lookup of a stored table. ttl is that of its rows in ms, or 0. A record may be
// ahead of stream time, and does not find a row that has expired at its own time.
//
//go:noinline
func Stored[K comparable, V any](t *engine.Context, rows state.Table[K, V], ttl int64) Lookup[K, V] {
	return func(r *engine.Rec, k K) (V, int64, bool, bool) {
		v, at, ok := rows.Lookup(k)
		if ttl > 0 && r != nil && span.Add(at, ttl) <= t.Clocks().ExpiredBy(r) {
			var none V
			return none, 0, false, true
		}
		return v, at, ok, true
	}
}

// StoredAsSent returns the Lookup of a stored table as the next operators know it: an expired row
// exists until its delete has been sent.
//
//go:noinline
func StoredAsSent[K comparable, V any](rows state.Table[K, V]) Lookup[K, V] {
	return func(_ *engine.Rec, k K) (V, int64, bool, bool) {
		v, at, ok := rows.Last(k)
		return v, at, ok, true
	}
}

// Expiry sends a delete for each row that expires in a table's store. The delete has the time of
// the store's clock.
func Expiry[K comparable, V any](
	t *engine.Context, n *graph.Node, store string, rows state.Table[K, V], old bool, next engine.Receive[K, Change[V]],
) {
	t.Stores().OnExpired(store, func(key []byte) {
		k, err := rows.DecodeKey(key)
		if err != nil {
			fatalUnreadable(t, store, string(key), fmt.Errorf("decode the key: %w", err))
		}
		var c Change[V]
		if old {
			c.Old, _, c.HasOld = rows.Lookup(k)
		}
		// A record may have found the expired row, but is not the reason for the delete. So the
		// delete has no input record, as if a timer sent it.
		r := t.Current().Rec()
		previous := *r
		*r = engine.Rec{Time: t.Clocks().ExpiryTime(store), Input: -1}
		next(r, k, c)
		*r = previous
		t.Current().SetNode(n)
	})
}

// Table returns the function that turns the records of a topic or stream into updates of a table.
// The last record of a key is its row, and a null deletes the row. rows is nil if the table need
// not be stored; then updates have no old value.
func Table[K comparable, V any](
	t *engine.Context, n *graph.Node, rows state.Table[K, V], next engine.Receive[K, Change[V]],
) SourceReceive[K, V] {
	isNull, noKeys := IsNull[V](), t.Drops().Of(n, string(processor.NullKey))
	update, recordsIn := rowUpdater(rows), t.Drops().Node(n).OwnRecordsIn()
	var noteKey func(hash uint64)
	if rows == nil && IsExact[K]() { // the hash of other keys would cost an allocation
		noteKey = t.Readers().WatchKeys(n)
	}
	return func(r *engine.Rec, k K, v V, null bool) {
		*recordsIn++
		if r.NullKey {
			noKeys.Drop(r)
			return
		}
		c := Change[V]{New: v, HasNew: !null && (isNull == nil || !isNull(v))}
		if rows != nil {
			t.Current().SetNode(n)
			c.Old, c.HasOld, _ = update(k, c.New, c.HasNew, r.Time)
		} else if noteKey != nil {
			noteKey(hashOfKey(k, true))
		}
		next(r, k, c)
	}
}

// DeleteRow returns the function that passes a stream's tombstone for *key to the operator of a
// table. If known is not nil, it leaves out the keys that have no row there.
func DeleteRow[K comparable, V any](
	t *engine.Context, n *graph.Node, key *K, known state.Table[K, V], take SourceReceive[K, V],
) func(*engine.Rec) {
	return func(r *engine.Rec) {
		if known != nil {
			t.Current().SetNode(n)
			if _, _, ok := known.Last(*key); !ok {
				return
			}
		}
		var none V
		take(r, *key, none, true)
	}
}

// SkipOldRows returns take for a table that reads an input. If sorting may put a row behind a later
// one of its key, that row is left out.
func SkipOldRows[K comparable, V any](in *graph.Input, take SourceReceive[K, V]) SourceReceive[K, V] {
	if !in.SkipsOldRows {
		return take
	}
	return func(r *engine.Rec, k K, v V, null bool) {
		if !r.IsOldRow {
			take(r, k, v, null)
		}
	}
}

// rowUpdater returns a function that stores or deletes a row, and returns the row's old value. done
// is false if the row's window has expired; then nothing is stored.
//
//go:noinline
func rowUpdater[K comparable, V any](
	rows state.Table[K, V],
) func(k K, v V, has bool, at int64) (old V, had, done bool) {
	var (
		newValue, old  V
		has, had, done bool
		at             int64
	)
	step := func(previous V, _ int64, ok bool) (V, int64, bool) {
		old, had, done = previous, ok, true
		return newValue, at, has
	}
	return func(k K, v V, keep bool, time int64) (V, bool, bool) {
		var none V
		newValue, has, at, old, had, done = v, keep, time, none, false, false
		rows.Modify(k, step)
		return old, had, done
	}
}

// DerivedTable describes how a derived table is kept.
type DerivedTable[K comparable, V any] struct {
	Rows state.Table[K, V] // nil if the table is not stored
	Old  bool              // updates have old values
	// AllDeletes is set if deletes must be sent also for rows that were never sent.
	AllDeletes bool
}

// deriveRows returns the operator that derives each row of a table from the row with the same key
// in another table. f returns ok false if there is no derived row.
//
// If f fails, the derived row stays as it was. There is one exception: if the table is not stored
// but must send old values, the row is deleted. Its old value could not be computed later.
func deriveRows[K comparable, V, V2 any](
	f func(r *engine.Rec, k K, v V) (v2 V2, ok, done bool), t *engine.Context, n *graph.Node, to DerivedTable[K, V2],
	skipAbsent bool, next engine.Receive[K, Change[V2]],
) engine.Receive[K, Change[V]] {
	update, expired := rowUpdater(to.Rows), t.Drops().Of(n, string(processor.Expired))
	computesOld := to.Old && to.Rows == nil
	return func(r *engine.Rec, k K, c Change[V]) {
		// A store without versions treats every update as the newest, as in Kafka Streams.
		out := Change[V2]{OnlyHistory: c.OnlyHistory && to.Rows == nil}
		done := true
		if c.HasNew {
			if out.New, out.HasNew, done = f(r, k, c.New); !done {
				if !computesOld {
					return
				}
				var none V2
				out.New, out.HasNew = none, false
			}
		}
		isDelete := !out.HasNew
		erases := isDelete && r.Erasure != nil && t.Stores().Edits().ErasesUnsent(r.Erasure, n, c.HasNew)
		mayBeSkipped := isDelete && to.Old && !to.AllDeletes && !erases
		if skipAbsent && mayBeSkipped && to.Rows != nil {
			if _, _, had := to.Rows.Lookup(k); !had {
				return
			}
		}
		switch {
		case to.Rows != nil:
			t.Current().SetNode(n)
			var admitted bool
			out.Old, out.HasOld, admitted = update(k, out.New, out.HasNew, r.Time)
			if !admitted && !erases {
				expired.Drop(r)
				return
			}
		case computesOld && c.HasOld:
			if old, had, known := f(nil, k, c.Old); had && known {
				out.Old, out.HasOld = old, true
			}
		}
		if (skipAbsent || !done) && mayBeSkipped && !out.HasOld {
			return // there was no row before either
		}
		next(r, k, out)
	}
}

// FilterTable keeps the rows for which keep returns true.
func FilterTable[K comparable, V any](
	t *engine.Context, n *graph.Node, keep func(K, V) bool, to DerivedTable[K, V], next engine.Receive[K, Change[V]],
) engine.Receive[K, Change[V]] {
	return deriveRows(filterRow(call2(t, n, keep)), t, n, to, true, next)
}

//go:noinline
func filterRow[K comparable, V any](call func(*engine.Rec, K, V) (bool, bool)) func(*engine.Rec, K, V) (V, bool, bool) {
	return func(r *engine.Rec, k K, v V) (V, bool, bool) {
		keep, done := call(r, k, v)
		if !keep {
			var none V
			return none, false, done
		}
		return v, true, done
	}
}

// MapTable replaces each row's value by the result of f. If the result is a nil pointer, the row
// does not exist.
func MapTable[K comparable, V, V2 any](
	t *engine.Context, n *graph.Node, f func(K, V) V2, to DerivedTable[K, V2], next engine.Receive[K, Change[V2]],
) engine.Receive[K, Change[V]] {
	return deriveRows(mapRow(call2(t, n, f)), t, n, to, false, next)
}

func mapRow[K comparable, V, V2 any](call func(*engine.Rec, K, V) (V2, bool)) func(*engine.Rec, K, V) (V2, bool, bool) {
	isNull := IsNull[V2]()
	return func(r *engine.Rec, k K, v V) (V2, bool, bool) {
		v2, done := call(r, k, v)
		return v2, isNull == nil || !isNull(v2), done
	}
}

// FilterLookup returns the Lookup of a filtered table that is not stored.
func FilterLookup[K comparable, V any](
	t *engine.Context, n *graph.Node, keep func(K, V) bool, from Lookup[K, V],
) Lookup[K, V] {
	return mapLookup(from, filterRow(call2(t, n, keep)))
}

// MapLookup returns the Lookup of a mapped table that is not stored.
func MapLookup[K comparable, V, V2 any](
	t *engine.Context, n *graph.Node, f func(K, V) V2, from Lookup[K, V],
) Lookup[K, V2] {
	return mapLookup(from, mapRow(call2(t, n, f)))
}

//go:noinline
func mapLookup[K comparable, V, V2 any](from Lookup[K, V], f func(*engine.Rec, K, V) (V2, bool, bool)) Lookup[K, V2] {
	return func(r *engine.Rec, k K) (v2 V2, at int64, ok, done bool) {
		v, at, ok, done := from(r, k)
		if !ok {
			return v2, 0, false, done
		}
		v2, ok, called := f(r, k, v)
		return v2, at, ok && called, done && called
	}
}

// Updates turns the updates of a table into a stream. It leaves out deletes.
//
//go:noinline
func Updates[K comparable, V any](next engine.Receive[K, V]) engine.Receive[K, Change[V]] {
	return func(r *engine.Rec, k K, c Change[V]) {
		if c.HasNew {
			next(r, k, c.New)
		}
	}
}

// ChangeEvents turns the updates of a table into a stream of results of f. f gets nil for a missing
// value. allDeletes is that of the table's DerivedTable.
func ChangeEvents[K comparable, V, R any](
	t *engine.Context, n *graph.Node, f func(k K, oldValue, newValue *V) R, allDeletes bool, next engine.Receive[K, R],
) engine.Receive[K, Change[V]] {
	var values Copies[V]
	call := call2(t, n, func(k K, c Change[V]) R {
		var oldValue, newValue *V
		if c.HasOld {
			oldValue = values.Of(c.Old)
		}
		if c.HasNew {
			newValue = values.Of(c.New)
		}
		return f(k, oldValue, newValue)
	})
	return func(r *engine.Rec, k K, c Change[V]) {
		// Such a delete is meant for outputs. After a Filter, f may rely on getting one of the values.
		if r.Erasure != nil && !c.HasOld && !c.HasNew && !allDeletes {
			return
		}
		if v, done := call(r, k, c); done {
			next(r, k, v)
		}
	}
}

// Copies allocates copies of values for user functions, which may keep the pointers. One allocation
// serves 64 copies.
type Copies[V any] struct{ free []V }

// Of returns a pointer to a copy of v.
func (s *Copies[V]) Of(v V) *V {
	if len(s.free) == 0 {
		s.free = make([]V, 64)
	}
	p := &s.free[0]
	s.free = s.free[1:]
	*p = v
	return p
}
