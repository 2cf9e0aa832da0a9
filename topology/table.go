package topology

import (
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// Table holds the latest value of each key. Operators handle deletes by themselves. Only the
// function of Changes sees them. Each update is sent at once; SkipUnchanged, OnCommit, Throttle and
// Suppress send fewer. The zero Table is not part of any topology, and neither is anything derived
// from it.
type Table[K comparable, V any] struct{ t *table[K, V] }

// Change is an update of a row. Old is nil if the row is new, New is nil if the row is deleted. So
// both are nil for the delete of a row that does not exist.
type Change[V any] struct{ Old, New *V }

type table[K comparable, V any] struct {
	at        *typedNode[K, operator.Change[V]]
	key       codec[K]
	value     codec[V]
	fromKey   unchanged[K]
	fromValue unchanged[V]
	info      *tableInfo
	kept      *tableRows[K, V] // shared by all copies of the table
}

// tableRows says where the rows of a table are found: in its own store, or computed from the tables
// before it.
type tableRows[K comparable, V any] struct {
	rows   *tableStore[K, V] // nil if the table has no store of its own
	lookup func(*wiring) operator.Lookup[K, V]
}

func newTable[K comparable, V any](
	at *typedNode[K, operator.Change[V]], key codec[K], value codec[V], info tableInfo,
) *table[K, V] {
	info.node, info.sends, info.keyType = at.node, at.node, reflect.TypeFor[K]()
	info.sendEdit = func(w *wiring, e state.Edit) { sendEdit(w, at, e.Key.(K), e) }
	sendsOwn(at.node, key, value)
	t := &table[K, V]{at: at, key: key, value: value, info: &info, kept: &tableRows[K, V]{}}
	at.b.tables = append(at.b.tables, t.info)
	notePassing(at, t.info, func(w *wiring) serde.Serde[K] { return rowKeys(w, t.info, key) })
	return t
}

// sourceTable returns a table that is stored only if something needs its rows.
func sourceTable[K comparable, V any](
	at *typedNode[K, operator.Change[V]], key codec[K], value codec[V], rows *tableStore[K, V],
) *table[K, V] {
	t := newTable(at, key, value, tableInfo{rows: rows.storeRef})
	t.kept.rows = rows
	return t
}

// storedTable returns a table that is always stored.
func storedTable[K comparable, V any](
	at *typedNode[K, operator.Change[V]], key codec[K], value codec[V], rows *tableStore[K, V],
) *table[K, V] {
	t := sourceTable(at, key, value, rows)
	t.info.isAlwaysStored = true
	return t
}

// open returns the table's store in a task. It returns nil if the table is not stored, if the store
// is that of a VersionedTable, or after an error, which it keeps in w.
func (t *table[K, V]) open(w *wiring) state.Table[K, V] {
	if !t.info.stored() || t.kept.rows == nil {
		return nil
	}
	rows, err := operator.Store[state.Table[K, V]](w.task, t.kept.rows.decl.Name)
	w.fail(err)
	return rows
}

// take returns the operator of a table that is read from a topic or a stream. It is built once per
// task, because records and tombstones share it.
func (t *table[K, V]) take(w *wiring) operator.SourceReceive[K, V] {
	if take, ok := w.built[t.info]; ok {
		return take.(operator.SourceReceive[K, V])
	}
	rows, next := t.open(w), t.at.receive(w)
	if rows != nil {
		operator.Expiry(w.task, t.at.run, t.kept.rows.decl.Name, rows, t.info.sendsOld, next)
	}
	take := operator.Table(w.task, t.at.run, rows, next)
	w.built[t.info] = take
	return take
}

// of returns what the operator of a derived table needs to know: its store, and whether old values
// are sent.
func (t *table[K, V]) of(w *wiring) operator.DerivedTable[K, V] {
	return operator.DerivedTable[K, V]{Rows: t.open(w), Old: t.info.sendsOld, AllDeletes: t.info.sendsAllDeletes(w)}
}

// lookup returns the function that reads a row, from the table's store or through the tables before
// it.
func (t *table[K, V]) lookup(w *wiring) operator.Lookup[K, V] {
	if t.info.stored() && t.kept.rows != nil { // the store of a VersionedTable is read with kept.lookup
		switch rows := t.open(w); {
		case rows == nil:
			return nil
		case w.asSent:
			return withPassing(w, t.info, operator.StoredAsSent(rows))
		default:
			return operator.Stored(w.task, rows, t.info.rows.decl.TTL)
		}
	}
	return withPassing(w, t.info, t.kept.lookup(w))
}

func (t *table[K, V]) side() side[K, V] {
	if t == nil {
		return side[K, V]{}
	}
	return side[K, V]{t.at, t.info, t.lookup}
}

// ToTable turns the stream into a table with the latest value of each key. A null value deletes the
// row. Records with a null key are dropped and counted. The rows are stored, under name, only if
// something needs them; see Builder.Table. A stream whose keys were changed goes through a
// repartition topic of the same name.
//
// A tombstone in the stream's topic deletes the row too, if the operators in between keep the key
// and have no state: filters, Split, Merge, Peek, maps of values, joins with global tables, and
// Repartition of values that are no pointers. Their functions do not see it. Behind an operator
// that may leave records out, only rows that the table has are deleted, so that no output learns
// other keys; the table is then stored if it is written to a topic. With NewUnordered, and behind
// other operators, a row is deleted only by a nil value: read the topic with serde.Optional.
//
// The record that is processed last wins. That is the latest event, unless one takes longer than
// the delay: see InOrder. With NewUnordered it is the last in its partition, and downstream of a
// repartition topic the winner depends on which partition was read first.
func (s Stream[K, V]) ToTable[B bounds](name string, bound B, opts ...StateOption) Table[K, V] {
	if s.s == nil {
		return Table[K, V]{}
	}
	b := s.s.at.b
	o := gather(b, opts)
	nodeName := b.number(opToTable, o)
	rows := declare[K, V](b, name, store.Bound(bound), o)
	in := s.s
	if in.rekeyedBy != nil {
		in = repartition(in, name, nil, rows.decl, settings{place: o.place})
	}
	out := add[K, operator.Change[V]](b, nodeName, o, in.at.node)
	out.copartitioned = append(out.copartitioned, []*node{in.at.node})
	rows.setOwner(out.node, in.key, in.value)
	t := sourceTable(out, in.key, in.value, rows)
	t.fromKey, t.fromValue = in.fromKey, in.fromValue
	in.at.attach(out.node, func(w *wiring) engine.Receive[K, V] {
		take := t.take(w)
		return func(r *engine.Rec, k K, v V) { take(r, k, v, false) }
	})
	out.takeTombstones = func(w *wiring, key any, isFiltered bool) func(*engine.Rec) {
		var known state.Table[K, V]
		if isFiltered {
			known = t.open(w)
		}
		return operator.DeleteRow(w.task, out.run, key.(*K), known, t.take(w))
	}
	return Table[K, V]{t}
}

// Filter keeps the rows for which keep returns true. A row that stops matching is deleted from the
// result.
func (t Table[K, V]) Filter(keep func(K, V) bool, opts ...NodeOption) Table[K, V] {
	if t.t == nil {
		return t
	}
	from, o := t.t, gather(t.t.at.b, opts)
	out := add[K, operator.Change[V]](from.at.b, from.at.b.number(opTableFilter, o), o, from.at.node)
	out.node.needs(keep != nil)
	to := newTable(out, from.key, from.value, tableInfo{parent: from.info, skipsDeletes: true})
	to.fromKey, to.fromValue = from.fromKey, from.fromValue
	to.kept.lookup = func(w *wiring) operator.Lookup[K, V] {
		return operator.FilterLookup(w.task, out.run, keep, from.lookup(w))
	}
	from.at.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		return operator.FilterTable(w.task, out.run, keep, to.of(w), out.receive(w))
	})
	return Table[K, V]{to}
}

// MapValues changes the value of each row. f may be called more than once for a row, because the
// result is not stored. To query it, call Stored.
func (t Table[K, V]) MapValues[V2 any](f func(V) V2, opts ...NodeOption) Table[K, V2] {
	if t.t == nil {
		return Table[K, V2]{}
	}
	var withKey func(K, V) V2
	if f != nil {
		withKey = func(_ K, v V) V2 { return f(v) }
	}
	return Table[K, V2]{mapTable(t.t, withKey, gather(t.t.at.b, opts))}
}

// MapWithKey changes the value of each row; f also gets the key, which stays as it is. f may be
// called more than once for a row.
func (t Table[K, V]) MapWithKey[V2 any](f func(K, V) V2, opts ...NodeOption) Table[K, V2] {
	if t.t == nil {
		return Table[K, V2]{}
	}
	return Table[K, V2]{mapTable(t.t, f, gather(t.t.at.b, opts))}
}

func mapTable[K comparable, V, V2 any](from *table[K, V], f func(K, V) V2, o settings) *table[K, V2] {
	out := add[K, operator.Change[V2]](from.at.b, from.at.b.number(opTableMapValues, o), o, from.at.node)
	out.run.OnlyMaps = operator.IsNull[V2]() == nil
	out.node.needs(f != nil)
	to := newTable(out, from.key, inherit[V, V2](from.value, out.node), tableInfo{parent: from.info})
	to.fromKey = from.fromKey
	to.kept.lookup = func(w *wiring) operator.Lookup[K, V2] {
		return operator.MapLookup(w.task, out.run, f, from.lookup(w))
	}
	from.at.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		return operator.MapTable(w.task, out.run, f, to.of(w), out.receive(w))
	})
	return to
}

// Stream returns the updates as a stream of events, without the deletes. So a ToTable downstream
// keeps deleted rows: to give a table another key, use GroupBy. It has every update, so a count of
// 3 arrives as 1, 2 and 3: to aggregate a table, also use GroupBy. Build refuses to aggregate the
// Stream of an aggregate, and to rank that of any table. If each update is meant to count, use
// Changes.
func (t Table[K, V]) Stream() Stream[K, V] {
	if t.t == nil {
		return Stream[K, V]{}
	}
	return Stream[K, V]{&stream[K, V]{
		at: addUpdates(t.t.at), key: t.t.key, value: t.t.value, fromKey: t.t.fromKey, fromValue: t.t.fromValue,
	}}
}

// Changes returns the updates as a stream of events, deletes included. f turns each change into the
// value of an event. An update that leaves its row the same is a change too, unless you call
// SkipUnchanged first. With a TTL, an expired row arrives as a delete, and the next update of its
// key as a new row.
//
// These lines give the same events as Stream, and tell Build that each update is meant to count. A
// deploy that puts them in its place keeps the state. WithValue has the serde of the table's
// values.
//
//	counts.Changes(func(_ string, c topology.Change[int64]) *int64 { return c.New }).
//		FilterValues(func(n *int64) bool { return n != nil }).
//		MapValues(func(n *int64) int64 { return *n }).WithValue(serde.Int64())
func (t Table[K, V]) Changes[R any](f func(K, Change[V]) R, opts ...NodeOption) Stream[K, R] {
	if t.t == nil {
		return Stream[K, R]{}
	}
	out := addChanges(t.t.side(), f, gather(t.t.at.b, opts))
	return Stream[K, R]{&stream[K, R]{
		at: out, key: t.t.key, value: inherit[V, R](t.t.value, out.node), fromKey: t.t.fromKey,
	}}
}

// To writes the updates to a topic. A delete is written as a null value. The topic should be
// compacted.
func (t Table[K, V]) To(topic Topic[K, V], opts ...SinkOption) {
	if t.t == nil {
		return
	}
	updates := &flow{at: (*outlet)(t.t.at), fromKey: (*anyCodec)(t.t.fromKey), fromValue: (*anyCodec)(t.t.fromValue)}
	updates.toTable(specOf[K, V](topic.spec), t.t.info, opts)
}

// OnCommit sends updates only at commits: for each row that changed since the last commit, the last
// value. Rows are sent in the order in which they first changed. How many updates are merged into
// one depends on timing.
//
// The updates have no headers, and a processor downstream of OnCommit gets no Metadata for them. A
// join of tables downstream of OnCommit sees the rows as they were last sent.
//
// With kolk.AtLeastOnce, a task that has died may have sent a row that the next one skips. So the
// table, and filters and joins downstream of it, also send tombstones for rows that they have not
// sent, and a left join then sends its rows again. The same holds for Throttle and Lists.
func (t Table[K, V]) OnCommit() Table[K, V] {
	if t.t == nil {
		return t
	}
	from, o := t.t, gather(t.t.at.b, []NodeOption(nil))
	out := add[K, operator.Change[V]](from.at.b, from.at.b.number(opOnCommit, o), o, from.at.node)
	to := newTable(out, from.key, from.value, tableInfo{parent: from.info, onlyDelays: true, skipsDeletes: true})
	keys := func(w *wiring) serde.Serde[K] { return rowKeys(w, from.info, from.key) }
	to.kept.lookup = onCommit(from.at, out, keys, to.info, from.lookup)
	return Table[K, V]{to}
}

// onCommit adds the operator of an OnCommit behind from. keys returns the key of NewCommitBuffer,
// and info is that of the new table. onCommit returns the lookup for the rows.
func onCommit[K comparable, V any](
	from, out *typedNode[K, operator.Change[V]], keys func(*wiring) serde.Serde[K], info *tableInfo,
	rows func(*wiring) operator.Lookup[K, V],
) func(*wiring) operator.Lookup[K, V] {
	out.mergesUpdates = true
	held := func(w *wiring) *operator.CommitBuffer[K, V] {
		if h, ok := w.built[out.node]; ok {
			return h.(*operator.CommitBuffer[K, V])
		}
		h := operator.NewCommitBuffer[K, V](w.task, keys(w), info.parent.sendsOld && !info.sendsAllDeletes(w))
		h.ProtectHeld(out.run, info.parent.hasStoredValues())
		w.built[out.node] = h
		return h
	}
	from.attach(out.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		h := held(w)
		h.Next = out.receive(w)
		w.commitFlushes = append(w.commitFlushes, commitFlush{out.id, h.Flush})
		w.task.Clocks().Hold(out.run, h.Hold)
		return h.Receive
	})
	return func(w *wiring) operator.Lookup[K, V] {
		if w.asSent {
			return held(w).LookupSent(rows(w))
		}
		return rows(w)
	}
}

// Stored keeps the rows in a store called name, so that they can be queried and are not computed
// again. The store needs no bound, because it never has more rows than the tables before it. Stored
// changes t itself, for all its users.
func (t Table[K, V]) Stored(name string, opts ...StateOption) Table[K, V] {
	if t.t == nil {
		return t
	}
	n, o := t.t.at.node, gather(t.t.at.b, opts)
	if !t.t.info.mayStore(name, o) {
		return t
	}
	rows := declare[K, V](n.b, name, store.FiniteKeys(1), o)
	rows.setOwner(n, t.t.key, t.t.value)
	rows.bounds = t.t.info.boundingStores()
	t.t.kept.rows = rows
	t.t.info.rows, t.t.info.isAlwaysStored = rows.storeRef, true
	return t
}

// Store returns the handle to query the rows, or to open the store in a processor. Build reports an
// error if the table has no store; see Stored. For a table that is read from a topic, calling Store
// is enough to have it stored. The table does not send a processor's writes downstream.
func (t Table[K, V]) Store() store.KeyValueHandle[K, V] {
	if t.t == nil {
		return store.KeyValueHandle[K, V]{}
	}
	if t.t.kept.rows == nil {
		n, remedy := t.t.at.node, "call Stored with a name before Store"
		switch {
		case t.t.info.rows != nil:
			remedy = "use VersionedTable.Store: its rows are stored with their history"
		case t.t.info.skipsUnchanged: // Stored is refused here
			remedy = "call Store on the table before SkipUnchanged, which has the same rows"
		}
		n.b.faults.add(len(n.b.nodes), n.run.Name, "the table is not stored", remedy, caller())
		return store.KeyValueHandle[K, V]{}
	}
	t.t.info.hasHandle = true
	return t.t.kept.rows.handle
}

// WithValue sets the serde of the value for the operators that follow.
func (t Table[K, V]) WithValue(value serde.Serde[V]) Table[K, V] {
	if t.t == nil {
		return t
	}
	out := *t.t
	out.value = codec[V]{s: value, from: t.t.at.node}
	out.at.node.checkSerde(value != nil, "WithValue")
	return Table[K, V]{&out}
}
