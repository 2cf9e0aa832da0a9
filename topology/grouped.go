package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// Grouped is a stream that is grouped by key, ready to be aggregated. Records with a null key are
// dropped and counted.
type Grouped[K comparable, V any] struct{ g *grouped[K, V] }

type grouped[K comparable, V any] struct {
	s      *stream[K, V]
	o      settings
	shared *flow // behind the repartition topic of Shared
}

// GroupByKey groups the records by their key. If the key was changed before, the records go through
// a repartition topic named after the aggregation's store.
//
//go:noinline
func (s Stream[K, V]) GroupByKey(opts ...GroupOption) Grouped[K, V] {
	if s.s == nil {
		return Grouped[K, V]{}
	}
	return Grouped[K, V]{&grouped[K, V]{s: s.s, o: gather(s.s.at.b, opts)}}
}

// GroupBy groups the records by the key that the function returns, through a repartition topic
// named after the aggregation's store.
func (s Stream[K, V]) GroupBy[K2 comparable](key func(K, V) K2, opts ...GroupOption) Grouped[K2, V] {
	if s.s == nil {
		return Grouped[K2, V]{}
	}
	o := gather(s.s.at.b, opts)
	return Grouped[K2, V]{&grouped[K2, V]{s: selectKey(s.s, key, settings{place: o.place}), o: o}}
}

// valueCodec returns what is known about the serde of the values. g may be nil.
func valueCodec[K comparable, V any](g *grouped[K, V]) (c codec[V]) {
	if g != nil {
		c = g.s.value
	}
	return c
}

// at returns the stream, partitioned by its key. If it needs a repartition topic, the topic belongs
// to the store rows. combine is for HotKeys; it is nil if the aggregation does not support them.
func (g *grouped[K, V]) at(name string, rows *state.Decl, combine combiner) *stream[K, V] {
	return streamOf[K, V](flowOf(g.s).byKey(name, rows, &g.o, &g.shared, combine)).s
}

// byKey is grouped.at without types.
func (f *flow) byKey(name string, rows *state.Decl, o *settings, shared **flow, combine combiner) *flow {
	switch {
	case f.rekeyedBy == nil:
		return f
	case o.hotKeys && combine == nil:
		f.at.b.faults.add(len(f.at.b.nodes), name,
			"HotKeys is for Count, Reduce and AggregateWithMerge, but not in sliding windows and sessions; "+
				"and for Top and Last",
			"leave HotKeys out, or use one of these", o.place)
		return f.repartition(name, nil, rows, *o, nil)
	case o.hotKeys:
		return f.repartition(name+o.ending, nil, rows, *o, combine)
	case o.shared == "":
		return f.repartition(name+o.ending, nil, rows, *o, nil)
	case *shared == nil:
		*shared = f.repartition(o.shared+o.ending, nil, nil, *o, nil)
	}
	return *shared
}

// merging says how HotKeys combines the records of a Count, or of a Reduce with the function sum.
type merging[V any] struct{ sum func(sum, v V) V }

// combined is at for an aggregation that may combine its records. life is called when the tasks are
// built. If m is nil, the aggregation does not support HotKeys.
func combined[K comparable, V any](
	g *grouped[K, V], name string, rows *state.Decl, m *merging[V], life func() operator.Life,
) *stream[K, V] {
	if m == nil {
		return g.at(name, rows, nil)
	}
	s := g.at(name, rows, func(t *engine.Context, n *graph.Node, key, value, next any) (any, func()) {
		l := life()
		l.HoldsFirst = g.o.ending != "" // in the topics of releases, the updates stay as they were
		c := operator.NewCombiner(t, n, typed[K](key), typed[V](value), rows, m.sum, l, next.(engine.Receive[K, V]))
		return c.Receive, c.Flush
	})
	s.at.counted = s.at.counted || m.sum == nil
	return s
}

// aggregate adds the node and the table of an aggregation. run returns its operator, behind the
// node from.
func aggregate[K comparable, V, A any](g *grouped[K, V], what *op, name string, value codec[A], bound store.Bound,
	opts []StateOption, given bool, m *merging[V],
	run func(w *wiring, from *node, n *graph.Node, rows state.Table[K, A], old bool,
		next engine.Receive[K, operator.Change[A]]) engine.Receive[K, V]) Table[K, A] {
	if g == nil {
		return Table[K, A]{}
	}
	b := g.s.at.b
	o := gather(b, opts)
	nodeName := b.number(what, o)
	rows := declare[K, A](b, name, bound, o)
	s := combined(g, name, rows.decl, m, func() operator.Life { return operator.Life{TTL: rows.decl.TTL} })
	out := add[K, operator.Change[A]](b, nodeName, o, s.at.node)
	out.node.needs(given)
	out.node.aggregates(g.o)
	if value.from == nil {
		value.from = out.node
	}
	rows.setOwner(out.node, s.key, value)
	out.copartitioned = append(out.copartitioned, []*node{s.at.node})
	tab := storedTable(out, s.key, value, rows)
	tab.fromKey = s.fromKey
	s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		table, next := tab.open(w), out.receive(w)
		if table == nil {
			return nil
		}
		operator.Expiry(w.task, out.run, name, table, tab.info.sendsOld, next)
		return run(w, s.at.node, out.run, table, tab.info.sendsOld, next)
	})
	return Table[K, A]{tab}
}

// Count counts the records of each key.
func (g Grouped[K, V]) Count[B bounds](name string, bound B, opts ...StateOption) Table[K, int64] {
	return aggregate(g.g, opCount, name, codec[int64]{s: serde.Int64()}, store.Bound(bound), opts,
		true, &merging[V]{},
		func(w *wiring, from *node, n *graph.Node, rows state.Table[K, int64], _ bool,
			next engine.Receive[K, operator.Change[int64]]) engine.Receive[K, V] {
			return operator.Count[K, V](w.task, n, rows, w.records(from), next)
		})
}

// Reduce combines the values of each key. The first value is taken as it is. See Aggregate for what
// f may do with the sum.
func (g Grouped[K, V]) Reduce[B bounds](name string, bound B, f func(sum, v V) V, opts ...StateOption) Table[K, V] {
	return aggregate(g.g, opReduce, name, valueCodec(g.g), store.Bound(bound), opts, f != nil, &merging[V]{f},
		folding(operator.Fold[K, V, V]{First: func(v V) V { return v }, Add: func(_ K, v, sum V) V { return f(sum, v) }}))
}

// Aggregate folds the values of each key into an A. It starts with the zero A. add may change the
// aggregate that it gets, and returns it, but must not keep it, or a map, slice or pointer of it.
// If add fails or the serde refuses its result, the record fails, and the old aggregate stays. JSON
// refuses NaN, infinities, invalid UTF-8 and years beyond 9999.
//
// A map in the zero A is nil: make it in add, or use AggregateFrom.
//
// add gets what the serde would decode if it had encoded the last aggregate. So add may put the
// program's or the record's maps and slices into the aggregate, and a field that the serde leaves
// out is zero again.
//
// With serde.JSON, most types do not need the serde for that. For a large aggregate, call OnCommit
// directly on the result, or each update is copied. For other serdes and types, see
// store.KeepDecoded. This holds for every Aggregate and Reduce.
func (g Grouped[K, V]) Aggregate[A any](
	name string, state serde.Serde[A], bound store.Bound, add func(K, V, A) A, opts ...StateOption,
) Table[K, A] {
	return aggregate(g.g, opAggregate, name, codec[A]{s: state}, bound, opts, add != nil, nil,
		folding(operator.Fold[K, V, A]{Add: add}))
}

// AggregateFrom is Aggregate, but starts with the result of start.
func (g Grouped[K, V]) AggregateFrom[A any](
	name string, state serde.Serde[A], bound store.Bound, start func() A, add func(K, V, A) A, opts ...StateOption,
) Table[K, A] {
	return aggregate(g.g, opAggregate, name, codec[A]{s: state}, bound, opts,
		start != nil && add != nil, nil, folding(operator.Fold[K, V, A]{Start: start, Add: add}))
}

func folding[K comparable, V, A any](
	fold operator.Fold[K, V, A],
) func(*wiring, *node, *graph.Node, state.Table[K, A], bool,
	engine.Receive[K, operator.Change[A]]) engine.Receive[K, V] {
	return func(w *wiring, _ *node, n *graph.Node, rows state.Table[K, A], old bool,
		next engine.Receive[K, operator.Change[A]]) engine.Receive[K, V] {
		return operator.Aggregate(w.task, n, rows, fold, old, next)
	}
}
