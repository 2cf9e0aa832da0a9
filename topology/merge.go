package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// AggregateWithMerge is Aggregate for aggregates that can be computed in parts. merge returns the
// aggregate of the records of two others. It may change earlier and return it. It must not change
// later, and must keep neither.
//
// With HotKeys, the tasks before the repartition topic add the records of a key to a partial
// aggregate, which begins as the zero A and waits for their next commit. Only partial aggregates go
// through the topic, `<application>-<name>-partials-repartition`, so the values need no serde.
// merge adds each to the stored aggregate. Without HotKeys merge is not called, and the stored rows
// are the same.
//
// add may be called more than once for a value, and must not return a nil pointer. A value whose
// type has interfaces or unexported fields is not copied, so nobody may change it.
//
// A late record becomes a dead letter as a partial aggregate. A partial aggregate is dropped as a
// whole if its window was closed while the input was idle, and fails as a whole if merge fails. So
// one drop or dead letter can stand for many records.
func (g Grouped[K, V]) AggregateWithMerge[A any](
	name string, state serde.Serde[A], bound store.Bound, add func(K, V, A) A, merge func(k K, earlier, later A) A,
	opts ...StateOption,
) Table[K, A] {
	given := add != nil && merge != nil
	if !hasPartials(g.g, nil) {
		return aggregate(g.g, opAggregate, name, codec[A]{s: state}, bound, opts, given, nil,
			folding(operator.Fold[K, V, A]{Add: add}))
	}
	parts, to := g.g.partials(name, state, add, span.Windows{})
	t := aggregate(parts, opAggregate, name, codec[A]{s: state}, bound, opts, given, nil, folding(merges(merge)))
	to(t.t.info)
	return t
}

// AggregateWithMerge is Aggregate for aggregates that can be computed in parts: see
// Grouped.AggregateWithMerge. Build rejects HotKeys in sliding windows.
func (w Windowed[K, V]) AggregateWithMerge[A any](
	name string, state serde.Serde[A], add func(K, V, A) A, merge func(k K, earlier, later A) A, opts ...StateOption,
) WindowTable[K, A] {
	given := add != nil && merge != nil
	if !hasPartials(w.g, w.spans) {
		return aggregateWindows(w.spans, opAggregate, name, codec[A]{s: state}, opts, given, w.g,
			fixed(operator.Fold[K, V, A]{Add: add}), feedWindows, nil)
	}
	parts, to := w.g.partials(name, state, add, w.spans.w)
	t := aggregateWindows(w.spans, opAggregate, name, codec[A]{s: state}, opts, given, parts,
		fixed(merges(merge)), feedWindows, nil)
	to(t.t.info)
	return t
}

// merges returns the fold of partial aggregates.
func merges[K comparable, A any](merge func(k K, earlier, later A) A) operator.Fold[K, A, A] {
	return operator.Fold[K, A, A]{First: func(a A) A { return a }, Add: func(k K, a, sum A) A { return merge(k, sum, a) }}
}

// hasPartials reports whether partial aggregates go through a repartition topic. g and x may be
// nil.
func hasPartials[K comparable, V any](g *grouped[K, V], x *spans) bool {
	return g != nil && g.o.hotKeys && g.s.rekeyedBy != nil && (x == nil || x.w.Kind() != span.Sliding)
}

// partials returns the partial aggregates of g, in place of its values. Call to with the table that
// aggregates them.
//
// Their topic has a name of its own. So no build takes them for values, and a change of the option
// is checked like any other renaming of a repartition topic.
func (g *grouped[K, V]) partials[A any](
	name string, state serde.Serde[A], f func(K, V, A) A, windows span.Windows,
) (parts *grouped[K, A], to func(*tableInfo)) {
	out := add[K, A](g.s.at.b, opPartials.named(name+"-partials"), settings{place: g.o.place, derived: true},
		g.s.at.node)
	s := &stream[K, A]{at: out, key: g.s.key, value: codec[A]{s: state, from: out.node}, fromKey: g.s.fromKey,
		rekeyedBy: g.s.rekeyedBy}
	sendingOwn(s)
	parts = &grouped[K, A]{s: s, o: g.o}
	parts.o.hotKeys, parts.o.ending = false, graph.PartialsEnding
	return parts, func(t *tableInfo) {
		source := t.node.parents[0]
		out.run.OnDrop = t.node.run.OnDrop
		g.s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
			topic := source.topic.Full(w.task.Env().App)
			key := bindAt(w, typed[K](source.keySerde().s), topic, true, serde.Owns)
			value := bindAt(w, state, topic, false, serde.Owns)
			life := operator.Life{Windows: windows, TTL: t.rows.decl.TTL}
			c := operator.NewPartials(w.task, out.run, key, value, t.rows.decl, f, life, out.receive(w))
			w.commitFlushes = append(w.commitFlushes, commitFlush{out.id, c.Flush})
			return c.Receive
		})
	}
}

// nothing lets Go infer the type parameter of WithoutValues: see constraints.go.
type nothing interface{ *struct{} }

// WithoutValues keeps the values out of the repartition topic, for a Count. The topic is then
// `<application>-<name>-no-values-repartition`, and the values need no serde. Go infers N.
//
// A value becomes nil if it is a nil pointer, and a pointer to nothing otherwise. So counts and
// drops stay the same, also in windows and sessions. But a dead letter of the Count has no value.
//
// Before you add WithoutValues to a running application, let it read the old repartition topic to
// its end.
func (g Grouped[K, V]) WithoutValues[N nothing]() Grouped[K, N] {
	if g.g == nil {
		return Grouped[K, N]{}
	}
	s, isNull := g.g.s, operator.IsNull[V]()
	at := addOperator(s.at, opMapValues, settings{place: g.g.o.place}, true, func(v V) N {
		if isNull != nil && isNull(v) {
			return nil
		}
		return &struct{}{}
	}, operator.MapValues)
	out := &grouped[K, N]{s: withNewValues(s, at), o: g.g.o}
	out.s.value, out.o.ending = codec[N]{s: presence{}, from: at.node}, graph.NoValuesEnding
	return Grouped[K, N]{out}
}

// presence writes null for a nil pointer, and no bytes for any other.
type presence struct{}

func (presence) String() string                   { return "presence" }
func (presence) Decode([]byte) (*struct{}, error) { return &struct{}{}, nil }

func (presence) Encode(dst []byte, v *struct{}) ([]byte, error) {
	switch {
	case v == nil:
		return nil, nil
	case dst == nil:
		return []byte{}, nil
	}
	return dst, nil
}
