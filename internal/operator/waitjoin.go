package operator

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
)

// WaitJoin describes a join whose records wait for their rows.
type WaitJoin struct {
	Wait   int64 // in ms
	IsLeft bool
	// RowsComeEarly is set if a record may find a row before the join has got its update.
	RowsComeEarly bool
	// BeforeCommit registers a function that runs at each commit, after those upstream.
	BeforeCommit func(func())
}

// JoinWithin returns the functions for the records and for the updates of the table. f gets nil for
// a record of a left join that has no row. The row is valid only during the call.
func JoinWithin[K comparable, V, V2, R any](
	t *engine.Context, n *graph.Node, in Waiting[K, V], o WaitJoin, lookup Lookup[K, V2], f func(V, *V2) R,
	next engine.Receive[K, R],
) (engine.Receive[K, V], engine.Receive[K, Change[V2]], error) {
	isNull, nulls, recordsIn := IsNull[V](), t.Drops().Of(n, string(processor.NullValue)), t.Drops().Node(n).OwnRecordsIn()
	nullKeys, noRow := newMisses(t, n, processor.NullKey, !o.IsLeft), newMisses(t, n, processor.NoRow, !o.IsLeft)
	call, found, successes := call2(t, n, f), new(V2), t.Drops().Node(n).Successes()
	join := func(r *engine.Rec, k K, v V, row *V2) {
		if result, done := call(r, v, row); done {
			*successes++
			next(r, k, result)
		}
	}
	miss := func(r *engine.Rec, k K, v V, cause *drops.Misses) {
		if cause.Miss(r); o.IsLeft {
			join(r, k, v, nil)
		}
	}
	key, value := FormatOf(in.Key), FormatOf(in.Value)
	sendFound := Sending(t, n, key, value, func(r *engine.Rec, k K, v V) { join(r, k, v, found) })
	sendAlone := Sending(t, n, key, value, func(r *engine.Rec, k K, v V) { miss(r, k, v, noRow) })
	mayExpire := slices.ContainsFunc(t.Sub.Stores, func(d *state.Decl) bool { return d.TTL > 0 })
	w, err := newWaitList(t, n, in.Store, o, func(r *engine.Rec, key, value []byte, isOver bool) (resent, error) {
		k, v, err := decodeRecord(&in, key, value)
		if err != nil {
			return rowIsMissing, err
		} else if isOver {
			sendAlone(r, k, v)
			return wasSent, nil
		}
		is := findRow(r, k, lookup, mayExpire, found)
		if is == wasSent {
			sendFound(r, k, v)
		}
		return is, nil
	})
	release := func(r *engine.Rec, k K) {
		if key, _, err := encodeRecord(&in, k, *new(V), false, true); err == nil {
			w.release(r, key)
		} else if current.IsOutage(err) { // else no record can wait with this key
			t.Drops().Fail("process", n, r, err)
		}
	}
	records := func(r *engine.Rec, k K, v V) {
		*recordsIn++
		switch {
		case isNull != nil && isNull(v) && (o.IsLeft || !r.NullKey):
			nulls.Drop(r)
			return
		case r.NullKey:
			w.work.Finish()
			miss(r, k, v, nullKeys)
			return
		}
		w.observe(r)
		t.Current().SetNode(n)
		row, _, ok, done := lookup(r, k)
		if ok && o.RowsComeEarly && w.mayHaveRecords() {
			release(r, k)
		}
		if ok && done && !w.work.HasYielded() {
			*found = row
			join(r, k, v, found)
		} else if done {
			if key, value, err := encodeRecord(&in, k, v, false, false); w.accepts(r, key, err) {
				w.add(r, key, value, ok)
			}
		}
	}
	updates := func(r *engine.Rec, k K, c Change[V2]) {
		if !c.HasNew {
			return // the lookup for a record that is being sent may cause the delete of an expired row
		}
		if w.observe(r); w.mayHaveRecords() {
			t.Current().SetNode(n)
			release(r, k)
		}
	}
	return records, updates, err
}

// findRow looks up the row of a record that has waited. The first look-up has no record, so that a
// row whose function fails counts as missing. Only the second one knows the record's time.
func findRow[K comparable, V any](r *engine.Rec, k K, lookup Lookup[K, V], mayExpire bool, row *V) resent {
	var ok bool
	if *row, _, ok, _ = lookup(nil, k); !ok {
		return rowIsMissing
	}
	if mayExpire {
		if *row, _, ok, _ = lookup(r, k); !ok {
			return rowIsTooOld
		}
	}
	return wasSent
}
