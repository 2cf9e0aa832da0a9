package operator

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
)

// MissReason returns why a lookup at a record's time has found no row: NoRow, RowNewer or Expired.
type MissReason[K comparable] func(r *engine.Rec, k K) processor.Reason

// MissReasonAsOf returns the MissReason of a versioned table.
func MissReasonAsOf[K comparable, V any](rows state.Versions[K, V]) MissReason[K] {
	return func(r *engine.Rec, k K) processor.Reason {
		switch _, from, ok := rows.Latest(k); {
		case !ok || from <= r.Time:
			return processor.NoRow
		case r.Time < rows.Oldest():
			return processor.Expired // there may have been a row that has expired
		}
		return processor.RowNewer
	}
}

// missCounters counts the records for which a join finds no row, by reason.
type missCounters[K comparable] struct {
	task                               *engine.Context
	reason                             MissReason[K] // if nil, the reason is always NoRow
	nullKeys, noRow, rowNewer, expired *drops.Misses
}

// newMissCounters returns the counters of a join. drops reports whether the join drops records
// without a row.
func newMissCounters[K comparable](
	t *engine.Context, n *graph.Node, reason MissReason[K], drops bool,
) *missCounters[K] {
	return &missCounters[K]{t, reason, newMisses(t, n, processor.NullKey, drops), newMisses(t, n, processor.NoRow, drops),
		newMisses(t, n, processor.RowNewer, drops), newMisses(t, n, processor.Expired, drops)}
}

// newMisses returns the counter of a join for records without a partner. drops reports whether the
// join drops them.
func newMisses(t *engine.Context, n *graph.Node, reason processor.Reason, drops bool) *drops.Misses {
	if drops {
		return t.Drops().Misses(n, string(reason), string(reason))
	}
	return t.Drops().Misses(n, string(reason), "")
}

// nullKey counts a record without a key.
func (a *missCounters[K]) nullKey(r *engine.Rec) { a.nullKeys.Miss(r) }

// noRowFor counts a record without a row.
func (a *missCounters[K]) noRowFor(r *engine.Rec, k K) {
	m := a.noRow
	if a.reason != nil {
		switch a.reason(r, k) {
		case processor.RowNewer:
			m = a.rowNewer
		case processor.Expired:
			m = a.expired
		}
	}
	m.Miss(r)
}
