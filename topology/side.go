package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/serde"
)

// side is a table as the operators behind it see it. A Table and a WindowTable both have a side, so
// the functions in this file serve both. The key of a windowed table includes the window.
type side[K comparable, V any] struct {
	at     *typedNode[K, operator.Change[V]]
	info   *tableInfo
	lookup func(*wiring) operator.Lookup[K, V]
}

// partner returns the lookup with which an update of the other side finds its partner. The lookup
// still finds a row that has expired, until its delete has reached the join. withPassing has the
// exception.
//
// Example: left row L and right row R are joined. R expires, and L is deleted before the delete of
// R is sent. If the delete of L did not find R, it would not delete the joined row. The delete of R
// comes next and does not find L. So the joined row would stay forever.
//
//go:noinline
func (s side[K, V]) partner(w *wiring) operator.Lookup[K, V] {
	w.asSent = true
	defer func() { w.asSent = false }()
	return s.lookup(w)
}

// addUpdates adds the node that sends the updates of a table as events, without the deletes.
func addUpdates[K comparable, V any](from *typedNode[K, operator.Change[V]]) *typedNode[K, V] {
	b, o := from.b, gather(from.b, []NodeOption(nil))
	out := add[K, V](b, b.number(opUpdates, o), o, from.node)
	if i := slices.IndexFunc(b.tables, func(t *tableInfo) bool { return t.sends == from.node }); i >= 0 {
		out.updatesOf = b.tables[i]
		out.node.lagsBy(out.updatesOf.deleteLag().rows)
	}
	from.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		return operator.Updates(out.receive(w))
	})
	return out
}

// addChanges adds the node that sends each change of a table as an event. f returns the values.
func addChanges[K comparable, V, R any](from side[K, V], f func(K, Change[V]) R, o settings) *typedNode[K, R] {
	b := from.at.b
	out := add[K, R](b, b.number(opChanges, o), o, from.at.node)
	out.node.needs(f != nil)
	from.info.needsOld = true
	out.node.lagsBy(from.info.deleteLag().deletes)
	event := func(k K, old, now *V) R { return f(k, Change[V]{old, now}) }
	from.at.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		return operator.ChangeEvents(w.task, out.run, event, from.info.sendsAllDeletes(w), out.receive(w))
	})
	return out
}

// addGrouping adds the node that gives the rows of a table new keys and values. keys returns the
// serde of the old keys. closes returns when a row changes no more, and is nil without windows.
func addGrouping[K comparable, V any, K2 comparable, V2 any](
	from side[K, V], keys func(*wiring) serde.Serde[K], closes func(K) int64, f func(K, V) (K2, V2), o settings,
) (*typedNode[K2, operator.Change[V2]], *groupedRows) {
	b, rows := from.at.b, &groupedRows{b: from.at.b, table: from.info}
	out := add[K2, operator.Change[V2]](b, b.number(opGroupRows, o), o, from.at.node)
	out.node.needs(f != nil)
	from.info.needsOld, b.groupings = true, append(b.groupings, rows)
	out.node.lagsBy(from.info.deleteLag().deletes)
	from.at.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		next := out.receive(w)
		key, _ := w.built[out.node].(serde.Serde[K2]) // the repartition topic's
		var group engine.Receive[K, operator.Change[V]]
		g := openGrouping(w, rows, from, out.node, f)
		if g == nil {
			group = operator.GroupTable(w.task, out.run, f, key, next)
		} else {
			group = g.KeepContributions(operator.GroupTable(w.task, out.run, f, nil, next))
		}
		if w.built[rows] != nil {
			if h, ok := w.built[from.at.node].(*operator.CommitBuffer[K, V]); ok {
				operator.LeaveSkippedGroups(h, rows.key(w), keys(w), f, key)
			}
			group = operator.NoteRowKeys(rows.key(w), keys(w), closes, group)
		}
		if g != nil {
			w.built[followerOf{rows}] = g.Follow(group)
		}
		return group
	})
	return out, rows
}
