package operator

import (
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
)

// Row is the row of one side of a join. Exists is false if there is none.
type Row[V any] struct {
	Value  V
	Exists bool
}

// Joiner describes how two rows are joined. KeepLeft and KeepRight report whether a row of that
// side has a result without a partner.
type Joiner[L, Rt, R any] struct {
	KeepLeft, KeepRight bool
	// New returns the join function for one task.
	New func() func(Row[L], Row[Rt]) R
}

// Inner returns the Joiner of an inner join.
func Inner[L, Rt, R any](f func(L, Rt) R) Joiner[L, Rt, R] {
	return Joiner[L, Rt, R]{New: func() func(Row[L], Row[Rt]) R {
		return func(l Row[L], r Row[Rt]) R { return f(l.Value, r.Value) }
	}}
}

// Left returns the Joiner of a left join. f gets nil for a missing right row.
func Left[L, Rt, R any](f func(L, *Rt) R) Joiner[L, Rt, R] {
	return Joiner[L, Rt, R]{KeepLeft: true, New: func() func(Row[L], Row[Rt]) R {
		var rights Copies[Rt]
		return func(l Row[L], r Row[Rt]) R { return f(l.Value, rights.Row(r)) }
	}}
}

// Outer returns the Joiner of an outer join. f gets nil for a missing row.
func Outer[L, Rt, R any](f func(*L, *Rt) R) Joiner[L, Rt, R] {
	return Joiner[L, Rt, R]{KeepLeft: true, KeepRight: true, New: func() func(Row[L], Row[Rt]) R {
		var lefts Copies[L]
		var rights Copies[Rt]
		return func(l Row[L], r Row[Rt]) R { return f(lefts.Row(l), rights.Row(r)) }
	}}
}

// Row returns a pointer to a copy of a row; nil if there is none.
func (s *Copies[V]) Row(row Row[V]) *V {
	if !row.Exists {
		return nil
	}
	return s.Of(row.Value)
}

// TableSide says how a join handles the updates of one of its tables.
type TableSide struct {
	// Old reports that the join is not stored but must send old values. They are computed from the
	// old values of the table. If the join keeps the table's rows without a partner, its updates must
	// always have old values.
	Old bool
	// HasSentRows reports that SentRows replace these old values by the true ones.
	HasSentRows bool
	// SendsDeletes reports that a delete is sent also if it finds no partner. One record may delete
	// the rows of both sides. Or the partner was joined, and is now held until the commit. Or a
	// task that has died may have sent the row.
	SendsDeletes bool
	// CopiesRows reports that both sides get the same stored rows, so the function gets copies.
	CopiesRows bool
}

// JoinLeft returns the function that handles updates of the left table of a join.
func JoinLeft[K comparable, L, Rt, R any](
	t *engine.Context, n *graph.Node, joiner Joiner[L, Rt, R], right Lookup[K, Rt], side TableSide,
	next engine.Receive[K, Change[R]],
) engine.Receive[K, Change[L]] {
	return joinUpdates(t, n, joiner.New(), right, joiner.KeepLeft, joiner.KeepRight, side, next)
}

// JoinRight returns the function that handles updates of the right table of a join.
func JoinRight[K comparable, L, Rt, R any](
	t *engine.Context, n *graph.Node, joiner Joiner[L, Rt, R], left Lookup[K, L], side TableSide,
	next engine.Receive[K, Change[R]],
) engine.Receive[K, Change[Rt]] {
	f := joiner.New()
	return joinUpdates(t, n, func(r Row[Rt], l Row[L]) R { return f(l, r) }, left, joiner.KeepRight, joiner.KeepLeft, side,
		next)
}

// joinUpdates returns the function that handles updates of one side. keep and keepOther report
// whether a row of this side, or of the other, has a result without a partner.
func joinUpdates[K comparable, V, V2, R any](
	t *engine.Context, n *graph.Node, f func(Row[V], Row[V2]) R, other Lookup[K, V2],
	keep, keepOther bool, side TableSide, next engine.Receive[K, Change[R]],
) engine.Receive[K, Change[V]] {
	call, isNull, noRow := call2(t, n, f), IsNull[R](), t.Drops().Misses(n, string(processor.NoRow), "").Harmless()
	row := func(r *engine.Rec, own Row[V], partner Row[V2]) (v R, has, done bool) {
		switch {
		case own.Exists && partner.Exists, own.Exists && keep, partner.Exists && keepOther:
			if v, done = call(r, own, partner); done {
				return v, isNull == nil || !isNull(v), true
			}
			var none R
			return none, false, false
		}
		return v, false, true
	}
	isMutable := !deep.IsShareable(reflect.TypeFor[V2]())
	var walker *deep.Walker
	if side.CopiesRows {
		walker = deep.NewWalker(reflect.TypeFor[V]())
	}
	return OnlyNewest(t, n, func(r *engine.Rec, k K, c Change[V]) {
		var partner Row[V2]
		t.Current().SetNode(n)
		v, at, ok, done := other(nil, k)
		if partner.Value, partner.Exists = v, ok; !ok && c.HasNew {
			noRow.Miss(r)
		}
		// Without a partner there normally is no joined row, neither before nor after the update.
		// The exceptions: this side keeps its rows without a partner; the partner may have been
		// deleted too; a function has failed for the partner since the rows were joined; or an
		// earlier build has found a partner, which counts only for an erasure.
		standsAlone := keep && (c.HasOld || c.HasNew)
		mayHaveLostPartner := (side.SendsDeletes || !done) && !c.HasNew
		erases := r.Erasure != nil && t.Stores().Edits().ErasesUnsent(r.Erasure, n, c.HasNew)
		if !ok && !standsAlone && !mayHaveLostPartner && !erases {
			return
		}
		if walker != nil {
			c.Old, c.New = cloned(walker, c.Old), cloned(walker, c.New)
		}
		var out Change[R]
		out.New, out.HasNew, done = row(r, Row[V]{c.New, c.HasNew}, partner)
		if side.Old {
			isPartnerUsedTwice := ok && (keepOther || c.HasOld && c.HasNew)
			if isMutable && isPartnerUsedTwice {
				// The function may have changed the partner, or made it a part of the new row.
				t.Current().SetNode(n)
				partner.Value, _, partner.Exists, _ = other(nil, k)
			}
			out.Old, out.HasOld, _ = row(nil, Row[V]{c.Old, c.HasOld}, partner)
		}
		if !done && !out.HasOld && !side.HasSentRows {
			return // otherwise the row is deleted, because its old value could not be computed later
		}
		ts := r.Time
		if ok {
			r.Time = max(ts, at)
		}
		next(r, k, out)
		r.Time = ts
	})
}

// StoreRows stores the rows of a join and sets the old values of updates to the stored ones. An
// update of a window that has expired in the store is dropped, except for the delete of an erasure.
// Without a store StoreRows returns next.
func StoreRows[K comparable, V any](
	t *engine.Context, n *graph.Node, to DerivedTable[K, V], next engine.Receive[K, Change[V]],
) engine.Receive[K, Change[V]] {
	if to.Rows == nil {
		return next
	}
	update, expired := rowUpdater(to.Rows), t.Drops().Of(n, string(processor.Expired))
	return func(r *engine.Rec, k K, c Change[V]) {
		t.Current().SetNode(n)
		var done bool
		c.Old, c.HasOld, done = update(k, c.New, c.HasNew, r.Time)
		erases := r.Erasure != nil && !c.HasNew
		if !done && !erases {
			expired.Drop(r)
			return
		}
		next(r, k, c)
	}
}

// JoinLookup returns the Lookup of a join that is not stored.
func JoinLookup[K comparable, L, Rt, R any](
	t *engine.Context, n *graph.Node, joiner Joiner[L, Rt, R], left Lookup[K, L], right Lookup[K, Rt],
) Lookup[K, R] {
	call, isNull := call2(t, n, joiner.New()), IsNull[R]()
	return func(r *engine.Rec, k K) (v R, at int64, ok, done bool) {
		var l Row[L]
		var rt Row[Rt]
		var leftAt, rightAt int64
		if l.Value, leftAt, l.Exists, done = left(r, k); !done && r != nil {
			return v, 0, false, false
		}
		var rightDone bool
		if rt.Value, rightAt, rt.Exists, rightDone = right(r, k); !rightDone && r != nil {
			return v, 0, false, false
		}
		done = done && rightDone
		switch {
		case l.Exists && rt.Exists:
			at = max(leftAt, rightAt)
		case l.Exists && joiner.KeepLeft:
			at = leftAt
		case rt.Exists && joiner.KeepRight:
			at = rightAt
		default:
			return v, 0, false, done
		}
		v, called := call(r, l, rt)
		return v, at, called && (isNull == nil || !isNull(v)), done && called
	}
}
