package operator

import (
	"errors"
	"math"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
)

// Increase returns n+by. It panics if the sum is larger than the largest int64, so that the record
// fails: a count never becomes smaller.
func Increase(n, by int64) int64 {
	if n > math.MaxInt64-by {
		panic(errCountOverflow)
	}
	return n + by
}

var errCountOverflow = errors.New("the count has reached the largest value, 9223372036854775807")

// Count returns the function that counts the records of each key. records says how many records the
// present one stands for: see Separate.
func Count[K comparable, V any](
	t *engine.Context, n *graph.Node, rows state.Table[K, int64], records *int64, next engine.Receive[K, Change[int64]],
) engine.Receive[K, V] {
	in := newInputFilter[K, V](t, n)
	var (
		c      Change[int64]
		at, ts int64
	)
	step := func(old, oldAt int64, ok bool) (int64, int64, bool) {
		c = Change[int64]{Old: old, New: Increase(old, *records), HasOld: ok, HasNew: true}
		if at = ts; ok {
			at = max(ts, oldAt)
		}
		return c.New, at, true
	}
	var key K
	isGuarded, modify := t.Drops().Guarded(n), func() { rows.Modify(key, step) }
	return func(r *engine.Rec, k K, v V) {
		if in.reject(r, v) {
			return
		}
		ts = r.Time
		t.Current().SetNode(n)
		if isGuarded { // the store may refuse the key
			key = k
			isDone := t.Drops().Guard(n, r, modify)
			if !isDone {
				return
			}
		} else {
			rows.Modify(k, step)
		}
		r.Time = at
		next(r, k, c)
		r.Time = ts
	}
}

// Fold describes how values are added to an aggregate.
type Fold[K comparable, V, A any] struct {
	Start func() A  // returns the initial aggregate; if nil, that is the zero A
	First func(V) A // if not nil, returns the aggregate of the first value; Start and Add are not called for it
	Add   func(K, V, A) A
}

// Aggregate returns the function that aggregates the values of each key. old reports whether
// updates need the old aggregate.
func Aggregate[K comparable, V, A any](
	t *engine.Context, n *graph.Node, rows state.Table[K, A], fold Fold[K, V, A], old bool,
	next engine.Receive[K, Change[A]],
) engine.Receive[K, V] {
	in, isNull, kept := newInputFilter[K, V](t, n), IsNull[A](), keep(t, n, rows, false)
	var (
		key    K
		value  V
		c      Change[A]
		at, ts int64
	)
	// If A has pointers, Add may change the old aggregate in place. So the old value for the update
	// is read separately.
	readsOld := old && !deep.IsShareable(reflect.TypeFor[A]())
	step := func(previous A, previousAt int64, ok bool) (A, int64, bool) {
		at = ts
		if ok {
			at = max(ts, previousAt)
		}
		if old && !readsOld {
			c.Old, c.HasOld = previous, ok
		}
		switch {
		case !ok && fold.First != nil:
			c.New = fold.First(value)
		case !ok && fold.Start != nil:
			c.New = fold.Add(key, value, fold.Start())
		default:
			c.New = fold.Add(key, value, previous) // previous is the zero A if there was no entry
		}
		c.HasNew = isNull == nil || !isNull(c.New)
		return c.New, at, c.HasNew
	}
	run := guarded(t, n, func() { rows.Modify(key, step) })
	return func(r *engine.Rec, k K, v V) {
		if in.reject(r, v) {
			return
		}
		key, value, ts, c = k, v, r.Time, Change[A]{}
		if readsOld {
			kept.SkipOld()
			c.Old, _, c.HasOld = rows.Lookup(k)
		}
		if !run(r) {
			return
		}
		r.Time = at
		next(r, k, c)
		r.Time = ts
	}
}

// inputFilter drops the records that an operator with a store cannot use.
type inputFilter[V any] struct {
	task                 *engine.Context
	isNull               func(V) bool
	nullKeys, nullValues *drops.Counter
	recordsIn            *int64
}

func newInputFilter[K comparable, V any](t *engine.Context, n *graph.Node) *inputFilter[V] {
	return &inputFilter[V]{
		task: t, isNull: IsNull[V](), nullKeys: t.Drops().Of(n, string(processor.NullKey)),
		nullValues: t.Drops().Of(n, string(processor.NullValue)), recordsIn: t.Drops().Node(n).OwnRecordsIn(),
	}
}

// reject counts a record. If the record has no key or a null value, reject drops it and returns
// true.
func (in *inputFilter[V]) reject(r *engine.Rec, v V) bool {
	*in.recordsIn++
	switch {
	case r.NullKey:
		in.nullKeys.Drop(r)
	case in.isNull != nil && in.isNull(v):
		in.nullValues.Drop(r)
	default:
		return false
	}
	return true
}
