package operator

import (
	"bytes"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// GroupTable maps each row of a table to a new key, its group, and a new value. When a row changes,
// the old value is removed from its group and the new one is added. If both belong to the same
// group, they are sent as one Change. key is the serde by whose bytes groups are compared. It
// is nil if next needs no such Change.
func GroupTable[K comparable, V any, K2 comparable, V2 any](
	t *engine.Context, n *graph.Node, f func(K, V) (K2, V2), key serde.Serde[K2], next engine.Receive[K2, Change[V2]],
) engine.Receive[K, Change[V]] {
	groupOf := grouper(t, n, f)
	var oldKey, newKey []byte
	same := func(a, b K2) bool {
		err := recoverIf(true, func() (err error) {
			if oldKey, err = key.Encode(oldKey[:0], a); err == nil {
				newKey, err = key.Encode(newKey[:0], b)
			}
			return err
		})
		return err == nil && bytes.Equal(oldKey, newKey) // the sink fails at a key that cannot be encoded
	}
	return func(r *engine.Rec, k K, c Change[V]) {
		if c.OnlyHistory {
			return // the aggregate has the row's newest value already
		}
		newGroup, newValue, hasNew := groupOf(r, k, c.New, c.HasNew)
		oldGroup, oldValue, hasOld := groupOf(nil, k, c.Old, c.HasOld)
		if hasOld && hasNew && key != nil && same(oldGroup, newGroup) {
			next(r, newGroup, Change[V2]{Old: oldValue, New: newValue, HasOld: true, HasNew: true})
			return
		}
		if hasOld {
			next(r, oldGroup, Change[V2]{Old: oldValue, HasOld: true})
		}
		if hasNew {
			next(r, newGroup, Change[V2]{New: newValue, HasNew: true})
		}
	}
}

// grouper returns the function that calls f for a row, if it exists. A row for which f fails is in
// no group until the row changes again.
func grouper[K comparable, V any, K2 comparable, V2 any](
	t *engine.Context, n *graph.Node, f func(K, V) (K2, V2),
) func(r *engine.Rec, k K, v V, exists bool) (group K2, value V2, ok bool) {
	type pair struct {
		k K2
		v V2
	}
	call, isNull := call2(t, n, func(k K, v V) pair {
		k2, v2 := f(k, v)
		return pair{k2, v2}
	}), IsNull[V2]()
	return func(r *engine.Rec, k K, v V, exists bool) (K2, V2, bool) {
		var p pair
		ok := false
		if exists {
			p, ok = call(r, k, v)
		}
		return p.k, p.v, ok && (isNull == nil || !isNull(p.v))
	}
}

// TableFold describes how rows are added to an aggregate of a grouped table, and removed from it.
type TableFold[K comparable, V, A any] struct {
	First  func(V) A // returns the aggregate of the first row; if nil, Add gets the zero A
	Add    func(K, V, A) A
	Remove func(K, V, A) A
	// Added, unless nil, is set to true when the result of Add or First has been written.
	Added *bool
}

// foldChange returns the aggregate after a change. As in Kafka Streams, Remove is called only if
// there is an aggregate. If Remove returns null, the new row begins a new aggregate.
func foldChange[K comparable, V, A any](
	fold *TableFold[K, V, A], key K, change *Change[V], a A, has bool, isNull func(A) bool,
) (A, bool) {
	if change.HasOld && has {
		a = fold.Remove(key, change.Old, a)
		has = isNull == nil || !isNull(a)
	}
	if change.HasNew {
		if !has && fold.First != nil {
			a = fold.First(change.New)
		} else {
			a = fold.Add(key, change.New, a) // the zero A if there is none
		}
		has = isNull == nil || !isNull(a)
	}
	return a, has
}

// stored is called after a write of a change's new row, if it has one. It returns done.
func stored(done, hasNew bool, added *bool) bool {
	if done && hasNew && added != nil {
		*added = true
	}
	return done
}

// AggregateTable returns the function that aggregates a grouped table. old reports whether updates
// need the old aggregate.
//
// Suppose that the node's policy lets the task continue after a failed record. Then the old row is
// removed even if adding the new one fails. Likewise the new row is added even if removing the old
// one fails. Otherwise one bad row would make the aggregate wrong for ever. For example, the next
// update would remove a value that was never added. If the serde refuses the result of Remove, such
// as the mean of no rows, that is no failure yet: Add goes on from it, as it would in one write.
// Without a new row, the aggregate is deleted if the old row was its only one.
func AggregateTable[K comparable, V, A any](
	t *engine.Context, n *graph.Node, rows state.Table[K, A], fold TableFold[K, V, A], old bool,
	next engine.Receive[K, Change[A]],
) engine.Receive[K, Change[V]] {
	noKeys, isNull, kept := t.Drops().Of(n, string(processor.NullKey)), IsNull[A](), keep(t, n, rows, false)
	var (
		key       K
		change    Change[V]
		c         Change[A]
		at, ts    int64
		isRefused bool // by the serde: the result of Remove
	)
	readsOld := old && !deep.IsShareable(reflect.TypeFor[A]())
	step := func(previous A, previousAt int64, ok bool) (A, int64, bool) {
		if old && !readsOld {
			c.Old, c.HasOld = previous, ok
		}
		if isRefused {
			previous = c.New
		}
		if at = ts; ok && (change.HasOld || change.HasNew) {
			at = max(ts, previousAt)
		}
		c.New, c.HasNew = foldChange(&fold, key, &change, previous, ok, isNull)
		return c.New, at, c.HasNew
	}
	run, continues := guarded(t, n, func() { rows.Modify(key, step) }), t.Drops().Guarded(n)
	remove := guarded(t, n, func() { isRefused = isRefusedWrite(func() { rows.Modify(key, step) }, &c.HasNew) })
	apply := func(r *engine.Rec, in Change[V]) (done bool) {
		if change, isRefused = in, false; !continues || !in.HasOld {
			return stored(run(r), in.HasNew, fold.Added)
		}
		change = Change[V]{Old: in.Old, HasOld: true}
		removed := remove(r) && !isRefused
		first := c
		if removed {
			ts = at // the entry may be gone now, and its time may be later than the record's
		}
		change = Change[V]{New: in.New, HasNew: true}
		if in.HasNew && stored(run(r), true, fold.Added) {
			c.Old, c.HasOld = first.Old, first.HasOld
			return true
		}
		c = first
		switch {
		case isRefused && deleteIfOnlyRow(rows, fold, key, in.Old, at):
			c = Change[A]{Old: c.Old, HasOld: c.HasOld}
			return true
		case isRefused && !in.HasNew: // nothing has reported the failure yet
			change, isRefused = in, false
			return run(r)
		}
		return removed
	}
	count, _ := any(&c.New).(*int64)
	noticeNegative := negativeCountNotice(t, n)
	return func(r *engine.Rec, k K, in Change[V]) {
		if r.NullKey {
			noKeys.Drop(r)
			return
		}
		now := r.Time
		key, ts, c = k, now, Change[A]{}
		if readsOld {
			kept.SkipOld()
			c.Old, _, c.HasOld = rows.Lookup(k)
		}
		if !apply(r, in) {
			return
		}
		if n.EmptiesToZero && *count < 0 {
			noticeNegative()
		}
		r.Time = at
		next(r, k, c)
		r.Time = now
	}
}

// isRefusedWrite runs a write, and reports whether the store has refused its value. The write sets
// hasValue when the user's function has returned one. Other failures go on as panics.
func isRefusedWrite(write func(), hasValue *bool) (is bool) {
	defer func() {
		if !*hasValue {
			return
		}
		p := recover()
		f, ok := p.(state.Failed)
		if is = p != nil; is && (!ok || current.IsOutage(f)) {
			panic(p)
		}
	}()
	write()
	return false
}
