package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// GroupedTable is a table that is grouped by a new key, ready to be aggregated. When a row changes,
// its old value is removed from the aggregate, and then the new value is added.
//
// If both an aggregation and the rows have a TTL, the aggregation has the longer of the two. If the
// rows have none, an expired aggregate forgets its rows. Such a row is in no later aggregate until
// it is updated, and its removal is ignored. For that, Count, Reduce, Aggregate, Min and Max with a
// TTL have a small entry for each row in the store `<name>-tracked-rows`. Those of closed windows
// are deleted.
type GroupedTable[K comparable, V any] struct{ g *groupedTable[K, V] }

type groupedTable[K comparable, V any] struct {
	at     *typedNode[K, operator.Change[V]]
	key    codec[K]
	value  codec[V]
	o      settings
	shared *typedNode[K, operator.Change[V]] // behind the repartition topic of Shared
	rows   *groupedRows
	spans  *spans // of a GroupedWindowTable; else nil
}

// GroupBy groups the rows by the key that f returns, through a repartition topic named after the
// aggregation's store. If f returns a null value, the row is in no group. f must return equal
// results for equal rows, because it may be called more than once for a row.
//
// The store `<name>-contributions`, named like the topic, has the group and value that each row has
// added, and those are removed. So after a deploy that changes f, or a filter or map upstream of
// it, a row counts as before until its next update. The command backfill applies the change to all
// rows. An aggregate that you add to a table with rows lacks those rows.
func (t Table[K, V]) GroupBy[K2 comparable, V2 any](f func(K, V) (K2, V2), opts ...GroupOption) GroupedTable[K2, V2] {
	if t.t == nil {
		return GroupedTable[K2, V2]{}
	}
	o := gather(t.t.at.b, opts)
	keys := func(w *wiring) serde.Serde[K] { return storedKeys(w, t.t.info, t.t.key) }
	out, rows := addGrouping(t.t.side(), keys, nil, f, o)
	return GroupedTable[K2, V2]{&groupedTable[K2, V2]{
		at: out, key: inherit[K, K2](t.t.key, out.node), value: inherit[V, V2](t.t.value, out.node), o: o, rows: rows,
	}}
}

// repartitioned returns the node behind the repartition topic.
func (g *groupedTable[K, V]) repartitioned(name string, rows *state.Decl) *typedNode[K, operator.Change[V]] {
	switch {
	case g.o.shared == "":
		return g.addRepartition(name, rows)
	case g.shared == nil:
		g.shared = g.addRepartition(g.o.shared, nil)
	}
	return g.shared
}

func (g *groupedTable[K, V]) addRepartition(name string, owner *state.Decl) *typedNode[K, operator.Change[V]] {
	return addRowTopic(g, name, owner, operator.Changes[V],
		func(w *wiring, sink *node, send engine.Receive[K, operator.Change[V]]) engine.Receive[K, operator.Change[V]] {
			if slices.Contains(g.rows.tracked, sink.topic) {
				return operator.WithRowHeader(g.rows.key(w), sink.topic, send)
			}
			return send
		})
}

// addRowTopic adds a repartition topic whose records have the type R. format returns their serde,
// and convert the operator that makes them.
func addRowTopic[K comparable, V, R any](
	g *groupedTable[K, V], name string, owner *state.Decl, format func(serde.Serde[V]) serde.Serde[R],
	convert func(w *wiring, sink *node, send engine.Receive[K, R]) engine.Receive[K, operator.Change[V]],
) *typedNode[K, R] {
	b := g.at.b
	if g.o.hotKeys {
		b.faults.add(len(b.nodes), name, "HotKeys is for the records of streams, not for the rows of tables", "leave it out",
			g.o.place)
	}
	topic := &graph.Topic{Name: name, Repartition: true}
	o := settings{place: g.o.place, partitions: g.o.partitions}
	sink := add[K, R](b, b.number(opRowSink, o), o, g.at.node)
	x := &repartitionSerdes{declared: serdes{eraseKey(g.key), erase(g.value)}}
	sink.kind, sink.topic, sink.binds, sink.run.Serdes = sinkNode, topic, x.binds(serde.Owns), &x.forTools
	serdes := func(w *wiring, topic string) (key, value operator.Codec) {
		key, value = x.bind(w, topic, serde.Owns)
		return key, operator.TypeOf[R]().Codec(format(typed[V](value.Serde)))
	}
	contributions := g.rows.addContributions(sink.node, name, owner)
	(*outlet)(g.at).attach(sink.node, func(w *wiring) any {
		full, port := topic.Full(w.task.Env().App), sink.types.newPort()
		key, value := serdes(w, full)
		w.built[g.at.node] = key.Serde
		send, err := operator.Sink(w.task, sink.run, operator.Target{Topic: full, Key: key, Value: value}, port)
		w.fail(err)
		_, plain := x.bind(w, full, serde.Owns)
		return withContributions(w, g.rows, contributions, key.Serde, plain.Serde,
			convert(w, sink.node, port.Receive(send).(engine.Receive[K, R])))
	})
	out := fromTopic((*outlet)(sink), b.number(opRowSource, o), topic, owner, false, o, serdes)
	out.node.setKeys(x.declared.key)
	b.later = append(b.later, func() {
		x.resolve(sink.node, out.node)
		x.forTools.Value = nil // changes are a layout of kolk's own
	})
	return (*typedNode[K, R])(out)
}

func aggregateTable[K comparable, V, A any](
	g *groupedTable[K, V], what *op, name string, value codec[A], bound store.Bound, o settings, given bool,
	fold operator.TableFold[K, V, A],
) Table[K, A] {
	b := g.at.b
	rows := declare[K, A](b, name, g.rows.bound(name, bound), o)
	in, x := addTracker(g, rows.storeRef, rows.decl, o)
	out := add[K, operator.Change[A]](b, b.number(what, o), o, in.node)
	out.node.needs(given)
	x.belongsTo(out.node)
	if value.from == nil {
		value.from = out.node
	}
	rows.setOwner(out.node, g.key, value)
	t := storedTable(out, g.key, value, rows)
	t.info.regroups, t.info.subtracts = true, x == nil
	in.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		table, next := t.open(w), out.receive(w)
		if table == nil {
			return nil
		}
		build := func(
			fold operator.TableFold[K, V, A], next engine.Receive[K, operator.Change[A]],
		) engine.Receive[K, operator.Change[V]] {
			operator.Expiry(w.task, out.run, name, table, t.info.sendsOld, next)
			return operator.AggregateTable(w.task, out.run, table, fold, t.info.sendsOld, next)
		}
		tracker := x.open(w)
		if tracker == nil {
			return operator.WithoutRowHeader(nil, build(fold, next))
		}
		key := keysOf(w, g.key, x.second)
		return operator.WithoutRowHeader(tracker, operator.TrackAggregates(tracker, out.run, name, key, fold, next, build))
	})
	return Table[K, A]{t}
}

// Count counts the rows of each key. As in Kafka Streams, a group that has become empty keeps a row
// of 0. A Filter on the result turns it into a delete downstream; only a TTL frees it in the store.
func (g GroupedTable[K, V]) Count[B bounds](name string, bound B, opts ...StateOption) Table[K, int64] {
	if g.g == nil {
		return Table[K, int64]{}
	}
	return aggregateTable(g.g, opRowCount, name, codec[int64]{s: serde.Int64()}, store.Bound(bound),
		gather(g.g.at.b, opts), true,
		operator.TableFold[K, V, int64]{
			Add:    func(_ K, _ V, n int64) int64 { return operator.Increase(n, 1) },
			Remove: func(_ K, _ V, n int64) int64 { return n - 1 },
		})
}

// Reduce combines the values of each key. The first value is taken as it is. remove must undo what
// add did.
func (g GroupedTable[K, V]) Reduce[B bounds](
	name string, bound B, add, remove func(sum, v V) V, opts ...StateOption,
) Table[K, V] {
	if g.g == nil {
		return Table[K, V]{}
	}
	return aggregateTable(g.g, opRowReduce, name, g.g.value, store.Bound(bound), gather(g.g.at.b, opts),
		add != nil && remove != nil, operator.TableFold[K, V, V]{
			First: func(v V) V { return v }, Add: func(_ K, v, sum V) V { return add(sum, v) },
			Remove: func(_ K, v, sum V) V { return remove(sum, v) }})
}

// Aggregate folds the rows of each key into an A. It starts with the zero A. remove must undo what
// add did. If a function returns a nil pointer, the aggregate is deleted. See Grouped.Aggregate for
// what the functions may do.
//
// For an empty group, remove should return a nil pointer or a finite value. A mean of 0/0 is NaN,
// which JSON refuses, and by default that stops the application. Under Skip or DeadLetter, kolk
// then deletes the aggregate if it equals that of the removed row alone.
func (g GroupedTable[K, V]) Aggregate[A any](
	name string, state serde.Serde[A], bound store.Bound, add, remove func(K, V, A) A, opts ...StateOption,
) Table[K, A] {
	if g.g == nil {
		return Table[K, A]{}
	}
	return aggregateTable(g.g, opRowAggregate, name, codec[A]{s: state}, bound, gather(g.g.at.b, opts),
		add != nil && remove != nil, operator.TableFold[K, V, A]{Add: add, Remove: remove})
}
