package topology

import (
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// JoinTableWithin is JoinTable for rows that may come after their records. A record that finds its
// row is joined at once. Any other waits in a store called name, and is joined when the table gets
// a row of its key. The records of a key keep their order, and results have the time and the
// headers of their records.
//
// A row whose TTL is over at a record's time is no row for that record, which waits for a newer
// one. Records of its key with earlier times may find the row, and then overtake it.
//
// A record waits until stream time has moved on by more than wait, counted from its event time, or
// from the present stream time if that is later. Then it is dropped and counted as "no_row". Stream
// time is the largest event time of the records and rows that have reached the join; deletes do not
// count. If the stream lags behind the table, newer rows can therefore end a wait too early. That
// happens only with NewUnordered, and not downstream of a repartition topic, or upstream of an
// operator that uses event time. While nothing comes, records keep waiting: see "Time" in the
// package comment.
//
// Records of other keys overtake a record that waits; add InOrder after the join if that matters.
// Windows downstream wait for it, so their final results come that much later, for all keys.
//
// If a Filter on the table keeps rows out, their records wait the whole time, so filter after the
// join instead. Except with NewUnordered, a row whose time is after the end of the wait is not
// joined, unless the table is loaded first. After a downtime of a few seconds, an input that meets
// a repartition topic can deliver such a row too early, so leave 10 seconds of room in wait if its
// exact end matters.
func (s Stream[K, V]) JoinTableWithin[V2, R any](
	name string, t Table[K, V2], wait time.Duration, f func(V, V2) R, opts ...LookupOption,
) Stream[K, R] {
	return joinWithin(s, name, t, wait, false, f != nil, opts, func() func(V, *V2) R {
		return func(v V, row *V2) R { return f(v, *row) }
	})
}

// LeftJoinTableWithin is JoinTableWithin, but a record whose time is over is kept: f gets nil.
// Records with a null key are kept too, and do not wait. f may keep the pointer: it points to a
// copy.
//
// Except with NewUnordered, rows always move stream time, unless the table is loaded first.
// Downstream of a repartition topic, records whose time is over leave in the order of their event
// times.
func (s Stream[K, V]) LeftJoinTableWithin[V2, R any](
	name string, t Table[K, V2], wait time.Duration, f func(V, *V2) R, opts ...LookupOption,
) Stream[K, R] {
	return joinWithin(s, name, t, wait, true, f != nil, opts, func() func(V, *V2) R {
		var rows operator.Copies[V2]
		return func(v V, row *V2) R {
			if row != nil {
				row = rows.Of(*row)
			}
			return f(v, row)
		}
	})
}

// joinWithin adds a join whose records wait. forTask returns the function for operator.JoinWithin.
func joinWithin[K comparable, V, V2, R any](
	s Stream[K, V], name string, t Table[K, V2], wait time.Duration, isLeft, given bool, opts []LookupOption,
	forTask func() func(V, *V2) R,
) Stream[K, R] {
	if s.s == nil {
		return Stream[K, R]{}
	}
	what := opJoin
	if isLeft {
		what = opLeftJoin
	}
	out, ok := addLookupJoin[K, V, V2, R](s.s, t, what, given, gather(s.s.at.b, opts))
	if !ok {
		return Stream[K, R]{}
	}
	rows := addWaitingStore(out.node, name, "awaiting", serdesAt(s.s, out.node), func(d *state.Decl, key, _ any) {
		d.Layout = state.Layout{Form: state.ByKey, Key: key, IsInternal: true}
		d.Elements, d.KeySerdes, d.KeyPartitioner = new(state.Elements), []any{key}, keyPartitionerOf[K](out.node)
		d.DecodeKey = func(b []byte) (any, error) { return key.(serde.Serde[K]).Decode(b) }
	})
	options := awaitTable(out.node, t.t.info, wait, isLeft)
	type sides struct {
		records engine.Receive[K, V]
		updates engine.Receive[K, operator.Change[V2]]
	}
	build := func(w *wiring) sides {
		x, ok := w.built[rows].(sides)
		if !ok {
			in, lookup, next := bindWaiting[K, V](w, rows), t.t.lookup(w), out.receive(w)
			var err error
			x.records, x.updates, err = operator.JoinWithin(w.task, out.run, in, options(w), lookup, forTask(), next)
			w.fail(err)
			w.built[rows] = x
		}
		return x
	}
	s.s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] { return build(w).records })
	t.t.at.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[V2]] { return build(w).updates })
	return Stream[K, R]{withNewValues(s.s, out)}
}

// awaitTable makes the node of a join get the updates of its table.
func awaitTable(n *node, table *tableInfo, wait time.Duration, isLeft bool) func(*wiring) operator.WaitJoin {
	if wait < time.Millisecond {
		n.fault(fmt.Sprintf("records wait for %v", wait), "give at least one millisecond, or use JoinTable")
	}
	ofStream := n.sources()
	n.parents, n.nullKeys, n.run.GetsUpdates = append(n.parents, table.sends), isLeft, true
	n.run.Rows, n.awaits = table.sends.run, table
	table.sends.lagsBy(table.deleteLag().rows) // the join waits by the watermark of that node
	n.waits(wait.Milliseconds(), 0)
	sharesSource := slices.ContainsFunc(table.sends.sources(), func(src *node) bool {
		return slices.Contains(ofStream, src)
	})
	return func(w *wiring) operator.WaitJoin {
		return operator.WaitJoin{Wait: wait.Milliseconds(), IsLeft: isLeft,
			RowsComeEarly: sharesSource || table.isDelayed(),
			BeforeCommit:  func(f func()) { w.commitFlushes = append(w.commitFlushes, commitFlush{n.id, f}) }}
	}
}
