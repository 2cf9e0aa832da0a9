package operator

import (
	"math"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/window"
)

// Distinct has the sets of a task, with the serdes of their keys and members.
type Distinct[K, M comparable] struct {
	Store string // name of the store of the sets
	Key   serde.Serde[K]
	Members[M]
	key []byte
}

// Members adds members to the sets of the present key and window.
type Members[M comparable] struct {
	Sets   rank.Sets
	Member serde.Serde[M]
	start  *int64
}

// AddMember adds a member to a set, and reports whether it is new there. A null is no member.
func AddMember[M comparable](x *Members[M], set int, m M) bool {
	name, err := x.Member.Encode(x.Sets.Prefix(), m)
	if name == nil && err == nil {
		return false
	}
	if !x.Sets.TakesKey(name, err) {
		x.Sets.RefuseKey(m, name, err)
	}
	return x.Sets.Add(name, *x.start, set)
}

// CountDistinct returns the function that counts the members of each key. It sends an update only
// for a new member, and for one that expires.
func CountDistinct[K, M comparable, V any](
	t *engine.Context, n *graph.Node, d *Distinct[K, M], member func(V) M, to Results[K, int64],
) engine.Receive[K, V] {
	var (
		key            K
		value          V
		m              M
		isKnown, isNew bool
		c              Change[int64]
		start, at, by  int64
	)
	d.start, d.Sets.Lingers = &start, true // the count has a member until its row is deleted
	step := func(old, oldAt int64, ok bool) (int64, int64, bool) {
		c = Change[int64]{Old: old, New: max(old+by, 0), HasOld: ok, HasNew: old+by > 0}
		if ok {
			at = max(at, oldAt)
		}
		return c.New, at, c.HasNew
	}
	count := func(r *engine.Rec, k K, window, change int64) {
		now := r.Time
		at, by = now, change
		to.modify(k, window, step)
		r.Time = at
		to.send(r, k, window, c)
		r.Time = now
	}
	onMemberExpired(t, n, d.Store, d.Key, func(r *engine.Rec, k K, _ []byte) { count(r, k, 0, -1) })
	run := guarded(t, n, func() {
		if !isKnown {
			m, d.key = member(value), encodeKey(d.key, d.Key, key, d.Sets.Rows)
			d.Sets.Begin(d.key, t.Current().Rec().Time)
		}
		isKnown, isNew = true, AddMember(&d.Members, 0, m)
	})
	visit := func(r *engine.Rec, window int64) bool {
		if start = window; !run(r) {
			return false
		}
		if isNew {
			count(r, key, window, 1)
		}
		return true
	}
	in := newInputFilter[K, V](t, n)
	return func(r *engine.Rec, k K, v V) {
		if !in.reject(r, v) {
			key, value, isKnown = k, v, false
			to.each(r, visit)
		}
	}
}

// AggregateDistinct is Aggregate for a function that adds members to d.
func AggregateDistinct[K, M comparable, V, A any](
	t *engine.Context, n *graph.Node, d *Distinct[K, M], add func(K, V, A) A, rows state.Table[K, A], old bool,
	next engine.Receive[K, Change[A]],
) engine.Receive[K, V] {
	d.start = new(int64)
	return withSets(t, n, d, add, func(fold Fold[K, V, A], stored func()) engine.Receive[K, V] {
		return Aggregate(t, n, rows, fold, old, func(r *engine.Rec, k K, c Change[A]) {
			stored()
			next(r, k, c)
		})
	})
}

// AggregateDistinctWindows is AggregateWindows for a function that adds members to d.
func AggregateDistinctWindows[K, M comparable, V, A any](
	w *WindowAggregate[K, A], n *graph.Node, d *Distinct[K, M], add func(K, V, A) A,
) engine.Receive[K, V] {
	return withSets(w.task, n, d, add, func(fold Fold[K, V, A], stored func()) engine.Receive[K, V] {
		next := w.Next
		w.Next = func(r *engine.Rec, k window.Key[K], c Change[A]) {
			stored()
			next(r, k, c)
		}
		receive := AggregateWindows(w, n, fold)
		d.start = w.folding
		return receive
	})
}

// withSets returns the aggregation that build makes, and keeps the sets in step with it. It must
// call stored whenever it has stored an aggregate. If a record fails before, its members are taken
// back.
func withSets[K, M comparable, V, A any](
	t *engine.Context, n *graph.Node, d *Distinct[K, M], add func(K, V, A) A,
	build func(fold Fold[K, V, A], stored func()) engine.Receive[K, V],
) engine.Receive[K, V] {
	var (
		hasBegun bool
		at, open int64 // the record's time; the first window whose aggregate was not stored
	)
	d.Sets.Undoes = t.Drops().Guarded(n)
	receive := build(Fold[K, V, A]{Add: func(k K, v V, a A) A {
		if !hasBegun {
			d.key, hasBegun = encodeKey(d.key, d.Key, k, d.Sets.Rows), true
			d.Sets.Begin(d.key, at)
		}
		return add(k, v, a)
	}}, func() { open = *d.start + 1 })
	return func(r *engine.Rec, k K, v V) {
		hasBegun, at, open = false, r.Time, math.MinInt64
		receive(r, k, v)
		d.Sets.Undo(open)
	}
}
