package topology

import (
	"time"

	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store"
)

// VersionedTable is a table that remembers the old values of its rows; see Builder.VersionedTable.
// Used as a plain Table, it has the newest value of each row.
//
// An update may be older than the newest value of its row. Then it changes only the history.
// Stream, Changes and To send such an update. OnCommit, groupings and joins of tables ignore it,
// because they work with the newest values; joins count it as "late". A table that is derived from
// a VersionedTable and Stored has no history. There the last update wins, as in Kafka Streams.
type VersionedTable[K comparable, V any] struct {
	Table[K, V]
	rows *versions[K, V]
}

// versions is the store of a VersionedTable.
type versions[K comparable, V any] struct {
	*storeRef
	handle  store.VersionedHandle[K, V]
	history time.Duration
}

// VersionedTable reads a topic as a table that remembers the values of its rows. Use
// Stream.JoinAsOf to join each record of a stream with the value that was valid at the record's
// event time.
//
// A value is valid from the event time of its record on, wherever the record stands in the topic.
// history says how far back old values are needed, counted from the largest event time in the
// partition. The rows are always stored, under name. bound estimates the number of keys; a TTL is
// not allowed.
//
// A record that is older than the history is dropped as "expired" if its key has a newer row. So an
// export may have rows of any age. A delete is remembered only for the history: after that, an old
// row that is sent again comes back. NewUnordered drops every record that is older than the
// history.
//
// Old values stay longer while a record that looks them up waits in an idle partition, unless you
// set kolk.Config.CloseIdle.
func (b *Builder) VersionedTable[K comparable, V any](
	name string, t Topic[K, V], bound store.Bound, history time.Duration, opts ...TableOption,
) VersionedTable[K, V] {
	o := gather(b, opts)
	forSource := o
	forSource.name, forSource.named = "", false // the name is for the table's node
	src := b.sourceOf(specOf[K, V](t.spec), forSource)
	if src == nil {
		return VersionedTable[K, V]{}
	}
	out := add[K, operator.Change[V]](b, b.number(opTableSource, o), o, src.node)
	if o.sourceChangelog {
		out.node.fault("a table with history cannot be restored from its source topic, where compaction leaves one "+
			"record of each key", "leave SourceIsChangelog out")
	}
	ks, vs := typed[K](src.topic.key.s), typed[V](src.topic.value.s)
	rows := &versions[K, V]{handle: store.NewVersioned(name, ks, vs, bound, history, o.store...), history: history}
	rows.storeRef = addDeclaredStore(out.node, state.Of(rows.handle), o)
	rows.keys, rows.keyType = ks, src.topic.key.typ.Of
	rows.decl.KeyPartitioner = keyPartitionerOf[K](out.node)
	key, value := codec[K]{s: src.topic.key.s, from: src.node}, codec[V]{s: src.topic.value.s, from: src.node}
	tab := newTable(out, key, value, tableInfo{rows: rows.storeRef, isAlwaysStored: true})
	tab.fromKey, tab.fromValue = &key, &value
	tab.kept.lookup = func(w *wiring) operator.Lookup[K, V] {
		if rows := rows.open(w); rows != nil {
			return operator.Newest(rows)
		}
		return nil
	}
	src.addReceiver(func(w *wiring) operator.SourceReceive[K, V] {
		return operator.VersionedTable(w.task, out.run, rows.open(w), tab.info.sendsOld, out.receive(w))
	})
	return VersionedTable[K, V]{Table[K, V]{tab}, rows}
}

// open returns the store in a task. It returns nil after an error, which it keeps in w.
func (r *versions[K, V]) open(w *wiring) state.Versions[K, V] {
	rows, err := operator.Store[state.Versions[K, V]](w.task, r.decl.Name)
	w.fail(err)
	return rows
}

// Store returns the handle to query the rows with their history, or to open the store in a
// processor.
func (t VersionedTable[K, V]) Store() store.VersionedHandle[K, V] {
	if t.rows == nil {
		return store.VersionedHandle[K, V]{}
	}
	return t.rows.handle
}

// asOf returns the lookup of a row at a record's time, and the function that says why a lookup
// found no row.
func (r *versions[K, V]) asOf(w *wiring) (operator.Lookup[K, V], operator.MissReason[K]) {
	if rows := r.open(w); rows != nil {
		return operator.AsOf(rows), operator.MissReasonAsOf(rows)
	}
	return nil, nil
}
