package topology

import (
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
// If an aggregate has a TTL, it should live longer than the rows in it, for example because the
// rows have a shorter TTL. An expired aggregate forgets its rows. If such a row is removed later,
// nothing happens. But if the group has a new aggregate by then, the row is removed from that one,
// which is wrong from then on.
type GroupedTable[K comparable, V any] struct{ g *groupedTable[K, V] }

type groupedTable[K comparable, V any] struct {
	at     *typedNode[K, operator.Change[V]]
	key    codec[K]
	value  codec[V]
	o      settings
	shared *typedNode[K, operator.Change[V]] // behind the repartition topic of Shared
}

// GroupBy groups the rows by the key that f returns, through a repartition topic named after the
// aggregation's store. If f returns a null value, the row is in no group. f must return equal
// results for equal rows, because it is called again when the row is removed from its group.
func (t Table[K, V]) GroupBy[K2 comparable, V2 any](f func(K, V) (K2, V2), opts ...GroupOption) GroupedTable[K2, V2] {
	if t.t == nil {
		return GroupedTable[K2, V2]{}
	}
	o := gather(t.t.at.b, opts)
	out := addGrouping(t.t.side(), f, o)
	return GroupedTable[K2, V2]{&groupedTable[K2, V2]{
		at: out, key: inherit[K, K2](t.t.key, out.node), value: inherit[V, V2](t.t.value, out.node), o: o,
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
	b := g.at.b
	if g.o.hotKeys {
		b.faults.add(len(b.nodes), name, "HotKeys is for the records of streams, not for the rows of tables", "leave it out",
			g.o.place)
	}
	topic := &graph.Topic{Name: name, Repartition: true}
	o := settings{place: g.o.place, partitions: g.o.partitions}
	sink := add[K, operator.Change[V]](b, b.number(opRowSink, o), o, g.at.node)
	x := &repartitionSerdes{declared: serdes{eraseKey(g.key), erase(g.value)}}
	sink.kind, sink.topic, sink.binds, sink.run.Serdes = sinkNode, topic, x.binds(serde.Owns), &x.forTools
	serdes := func(w *wiring, topic string) (key, value operator.Codec) {
		key, value = x.bind(w, topic, serde.Owns)
		return key, operator.TypeOf[operator.Change[V]]().Codec(operator.Changes(typed[V](value.Serde)))
	}
	(*outlet)(g.at).attach(sink.node, func(w *wiring) any {
		full, port := topic.Full(w.task.Env().App), sink.types.newPort()
		key, value := serdes(w, full)
		w.built[g.at.node] = key.Serde
		send, err := operator.Sink(w.task, sink.run, operator.Target{Topic: full, Key: key, Value: value}, port)
		w.fail(err)
		return port.Receive(send)
	})
	out := fromTopic((*outlet)(sink), b.number(opRowSource, o), topic, owner, false, o, serdes)
	out.node.setKeys(x.declared.key)
	b.later = append(b.later, func() {
		x.resolve(sink.node, out.node)
		x.forTools.Value = nil // changes are a layout of kolk's own
	})
	return (*typedNode[K, operator.Change[V]])(out)
}

func aggregateTable[K comparable, V, A any](
	g *groupedTable[K, V], what *op, name string, value codec[A], bound store.Bound, o settings, given bool,
	fold operator.TableFold[K, V, A],
) Table[K, A] {
	b := g.at.b
	rows := declare[K, A](b, name, bound, o)
	in := g.repartitioned(name, rows.decl)
	out := add[K, operator.Change[A]](b, b.number(what, o), o, in.node)
	out.node.needs(given)
	if value.from == nil {
		value.from = out.node
	}
	rows.setOwner(out.node, g.key, value)
	t := storedTable(out, g.key, value, rows)
	t.info.regroups = true
	in.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		table, next := t.open(w), out.receive(w)
		if table == nil {
			return nil
		}
		operator.Expiry(w.task, out.run, name, table, t.info.sendsOld, next)
		return operator.AggregateTable(w.task, out.run, table, fold, t.info.sendsOld, next)
	})
	return Table[K, A]{t}
}

// Count counts the rows of each key.
func (g GroupedTable[K, V]) Count[B bounds](name string, bound B, opts ...StateOption) Table[K, int64] {
	if g.g == nil {
		return Table[K, int64]{}
	}
	return aggregateTable(g.g, opRowAggregate, name, codec[int64]{s: serde.Int64()}, store.Bound(bound),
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
// add did. If a function returns a nil pointer, the aggregate is deleted. See Grouped.Aggregate
// for what the functions may do.
func (g GroupedTable[K, V]) Aggregate[A any](
	name string, state serde.Serde[A], bound store.Bound, add, remove func(K, V, A) A, opts ...StateOption,
) Table[K, A] {
	if g.g == nil {
		return Table[K, A]{}
	}
	return aggregateTable(g.g, opRowAggregate, name, codec[A]{s: state}, bound, gather(g.g.at.b, opts),
		add != nil && remove != nil, operator.TableFold[K, V, A]{Add: add, Remove: remove})
}
