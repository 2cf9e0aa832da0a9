package operator

import (
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// Slices says how windows are put together from the slices in their store.
type Slices[K comparable, A any] struct {
	Store *state.Decl
	// Key and Value are the serdes of the store.
	Key   serde.Serde[K]
	Value serde.Serde[A]
	Merge func(k K, earlier, later A) A
}

// AggregateSlices is AggregateWindows for a store that has slices instead of windows: see
// span.Windows.Slice. w must have Final. Call forget when something else has changed the store.
func AggregateSlices[K comparable, V, A any](
	w *WindowAggregate[K, A], n *graph.Node, fold Fold[K, V, A], how Slices[K, A],
) (receive engine.Receive[K, V], forget func()) {
	t, spec, final := w.task, w.Spec, w.final
	c := newSliceCursor(t, n, w.Rows, how)
	c.spec, c.isShared = spec, final.work.IsShared()
	final.rows = c
	final.first = func(at int64) (int64, bool) {
		start, ok := c.firstWindow(spec.Closed(at) + 1)
		return spec.End(start), ok
	}
	noKeys, recordsIn := t.Drops().Of(n, string(processor.NullKey)), t.Drops().Node(n).OwnRecordsIn()
	u := newWindowUpdate(w, n, fold)
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		if r.NullKey {
			noKeys.Drop(r)
			return
		}
		closed := w.observe(r)
		start, advance, open := spec.Starts(r.Time)
		if spec.End(start) <= closed {
			// The slice is also part of closed windows, which must never see the record.
			final.sendUpTo(r, closed)
			final.work.Finish()
			*final.sent = closed
		}
		for ; open > 0 && spec.End(start) <= closed; open, start = open-1, start+advance {
			u.late.Drop(r)
		}
		if open == 0 {
			return
		}
		slice := spec.Slice(r.Time)
		if u.setRecord(k, v, r.Time); u.apply(r, slice, spec.End(start)) && slice < c.read {
			c.changed(c.encodeKey(k), slice)
		}
	}, c.forget
}

// sliceCursor is the state.Cursor of windows that are computed from slices.
type sliceCursor[K comparable, A any] struct {
	*sliceCache
	isShared  bool // a processor may change the slices
	encodeKey func(K) []byte
	thaw      func(any) A
}

func newSliceCursor[K comparable, A any](
	t *engine.Context, n *graph.Node, rows state.Windows[K, A], how Slices[K, A],
) *sliceCursor[K, A] {
	freeze, thaw := freezer(t, how.Value)
	c := &sliceCursor[K, A]{sliceCache: newSliceCache(t, n), thaw: thaw}
	var name []byte
	c.encodeKey = func(k K) []byte {
		var err error
		name, err = how.Key.Encode(name[:0], k)
		throwIf(t, "encode the key of a slice", err)
		return name
	}
	c.decodeKey = func(name string) any {
		k, err := how.Key.Decode([]byte(name))
		throwIf(t, "decode the key of a slice", err)
		return k
	}
	c.first = rows.First
	stored := rows.Cursor()
	c.scan = func(from, to int64, visit func([]byte, int64, merged)) {
		stored.Select(from, to)
		for _, ok := stored.Peek(); ok; _, ok = stored.Peek() {
			if e, ok := stored.Take(); ok {
				value, size := freeze(e.Value)
				visit(c.encodeKey(e.Key), e.At, merged{value, e.Written, size})
			}
		}
	}
	c.lookup = func(key any, start int64) (m merged) {
		if value, at, ok := rows.Lookup(key.(K), start); ok {
			m.value, m.size = freeze(value)
			m.at = at
		}
		return m
	}
	trip := newRoundTrip(t, how.Store, how.Value)
	c.merge = func(key, earlier, later any) (any, int64) {
		a, err := trip.take(how.Merge(key.(K), trip.lend(thaw(earlier)), thaw(later)))
		if err == errNull {
			return nil, 0
		}
		throwIf(t, "encode the aggregate of some slices", err)
		return freeze(a)
	}
	return c
}

func newSliceCache(t *engine.Context, n *graph.Node) *sliceCache {
	c := &sliceCache{newest: -1}
	c.budget = t.Env().Budget
	c.guard = func(f func()) bool {
		r := t.Current().Rec()
		closing := r.Keep(r.Time, nil) // the record that closes the window is no dead letter
		done := t.Drops().Guard(n, r, f)
		*r = closing
		return done
	}
	c.paged = func() {
		t.Env().Log.Warn("the slices of a window do not fit into memory, so closing it is slow: raise Config.Memory, "+
			"or use Windowed instead of Sliced", "task", t.ID, "node", n.Label())
		c.paged = func() {}
	}
	t.OnClose(func() error { c.forget(); return nil })
	return c
}

// freezer returns the functions that turn an aggregate into a value that never changes, and back.
// An aggregate that can be changed in place is copied for this, or encoded if it is not plain data.
// A nil pointer becomes nil.
func freezer[A any](t *engine.Context, s serde.Serde[A]) (freeze func(A) (_ any, size int64), thaw func(any) A) {
	typ, isNull := reflect.TypeFor[A](), IsNull[A]()
	plan, isShared, isFixed := deep.For(typ), deep.IsShareable(typ), deep.HasFixedSize(typ)
	freeze = func(a A) (any, int64) {
		switch {
		case isFixed:
			return a, int64(typ.Size())
		case isNull != nil && isNull(a):
			return nil, 0
		case isShared || plan != nil:
			return a, deep.Size(a)
		}
		b, err := s.Encode(nil, a)
		throwIf(t, "encode the aggregate of some slices", err)
		return string(b), int64(len(b))
	}
	thaw = func(v any) A {
		switch {
		case isShared:
			return v.(A)
		case plan != nil:
			a := v.(A)
			plan.Copy(reflect.ValueOf(&a).Elem())
			return a
		}
		a, err := s.Decode([]byte(v.(string)))
		throwIf(t, "decode the aggregate of some slices", err)
		return a
	}
	return freeze, thaw
}

func throwIf(t *engine.Context, doing string, err error) {
	if err != nil {
		current.Throw(fmt.Errorf("%s: %w", doing, err))
	}
}

// Select implements state.Cursor.
func (c *sliceCursor[K, A]) Select(from, to int64) {
	if c.isShared {
		c.forget()
	}
	c.sliceCache.Select(from, to)
}

// Take implements state.Cursor.
func (c *sliceCursor[K, A]) Take() (state.Timed[K, A], bool) {
	k := c.keys[c.next]
	e := state.Timed[K, A]{Key: k.key.(K), Value: c.thaw(k.result.value), At: c.window, Written: k.result.at}
	c.Skip()
	return e, true
}
