package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
)

// JoinTable joins each record with the row that its key has in the table at this moment. A record
// that finds no row is dropped and counted as "no_row". Records with a null key or value are
// dropped and counted as "null_key" and "null_value". Updates of the table send nothing. A stream
// whose keys were changed must go through Repartition first. With NewUnordered, the records of a
// backlog may then find later rows than those of their time.
//
// If the row may come after the record, use JoinTableWithin, or Topic.LoadFirst.
//
// A record that has waited, as in InOrder, Final, a timeout or another join, can find a later row
// than the one that was valid at its event time, so Build refuses such a join. Join before that
// operator, or use JoinAsOf. Build also refuses the join if its records or rows pass a cycle of
// repartition topics, or a topic that the topology writes itself.
//
// A row is processed before a record with the same event time. A record that is slower than the
// delay, or out of order in a topic that is not sorted, can find a newer row: use JoinAsOf for
// those. The table's rows do not advance the event time of the stream, so a row of today does not
// make old records late downstream.
//
// The function of this and any other join may change its arguments and return them, because a
// stored value that is used twice is copied deeply. So compare fields by their content, and not by
// their address.
func (s Stream[K, V]) JoinTable[V2, R any](t Table[K, V2], f func(V, V2) R, opts ...LookupOption) Stream[K, R] {
	if s.s == nil {
		return Stream[K, R]{}
	}
	out, ok := addLookupJoin[K, V, V2, R](s.s, t, opJoin, f != nil, gather(s.s.at.b, opts))
	if !ok {
		return Stream[K, R]{}
	}
	s.s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		lookup := t.t.lookup(w)
		return operator.JoinTable(w.task, out.run, lookup, nil, f, out.receive(w))
	})
	return Stream[K, R]{withNewValues(s.s, out)}
}

// LeftJoinTable is JoinTable, but a record that finds no row is kept: f gets nil. Records with a
// null key are kept too. f may keep the pointer: it points to a copy.
func (s Stream[K, V]) LeftJoinTable[V2, R any](t Table[K, V2], f func(V, *V2) R, opts ...LookupOption) Stream[K, R] {
	if s.s == nil {
		return Stream[K, R]{}
	}
	out, ok := addLookupJoin[K, V, V2, R](s.s, t, opLeftJoin, f != nil, gather(s.s.at.b, opts))
	if !ok {
		return Stream[K, R]{}
	}
	out.nullKeys = true
	s.s.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		lookup := t.t.lookup(w)
		return operator.LeftJoinTable(w.task, out.run, lookup, nil, f, out.receive(w))
	})
	return Stream[K, R]{withNewValues(s.s, out)}
}

// addLookupJoin adds the node of a join of a stream with a table.
func addLookupJoin[K comparable, V, V2, R any](
	s *stream[K, V], t Table[K, V2], what *op, given bool, o settings,
) (out *typedNode[K, R], ok bool) {
	b := s.at.b
	out = add[K, R](b, b.number(what, o), o, s.at.node)
	out.node.needs(given)
	if !sameBuilder(out.node, t.t != nil, func() *Builder { return t.t.at.b }, "table") {
		return out, false
	}
	if s.rekeyedBy != nil {
		out.node.fault("the stream was given new keys by "+s.rekeyedBy.run.Name+
			", so its records may be in other partitions than the rows of the table",
			"put Repartition(\"name\") before the join")
	}
	t.t.info.isLookedUp, out.joinedTable = true, t.t.at.node
	out.lookupTables = append(out.lookupTables, t.t.info)
	out.copartitioned = append(out.copartitioned, []*node{s.at.node, t.t.at.node})
	return out, true
}
