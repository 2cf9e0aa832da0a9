package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/window"
)

// WindowTable holds an aggregate for each key and window. There are three ways to read it as a
// stream:
//
//   - Final: one result per window, when the window closes.
//   - Stream: every update.
//   - OnCommit().Stream: at each commit, the last update of each window.
//
// One table can be read in several ways at the same time. The zero WindowTable is not part of any
// topology.
type WindowTable[K comparable, V any] struct{ t *windowTable[K, V] }

type windowTable[K comparable, V any] struct {
	at     *typedNode[window.Key[K], operator.Change[V]]
	key    codec[K]
	value  codec[V]
	spans  *spans
	info   *tableInfo
	kept   *windowRows[K, V]                   // shared by all copies
	result func() *typedNode[window.Key[K], V] // results of closed windows; nil where Final is not allowed
}

// windowRows says where the rows of a windowed table are found: in its own store, or computed from
// the tables before it.
type windowRows[K comparable, V any] struct {
	rows   *windowStore[K, V] // nil if the table has no store of its own
	lookup func(*wiring) operator.Lookup[window.Key[K], V]
	final  *typedNode[window.Key[K], V] // the results of closed windows; nil until they are used
}

func newWindowTable[K comparable, V any](
	at *typedNode[window.Key[K], operator.Change[V]], key codec[K], value codec[V], x *spans, info tableInfo,
) *windowTable[K, V] {
	info.node, info.sends = at.node, at.node
	info.sendEdit = func(w *wiring, e state.Edit) { sendEdit(w, at, operator.InWindow(e.Key.(K), e.Start, e.End), e) }
	at.formats = func() (_, _ operator.Format) {
		return erase(windowCodec(at.node, key, x)).format(at.b), erase(value).format(at.b)
	}
	t := &windowTable[K, V]{at: at, key: key, value: value, spans: x, info: &info, kept: &windowRows[K, V]{}}
	at.b.tables = append(at.b.tables, t.info)
	notePassing(at, t.info, t.rowKeys)
	return t
}

// windowTableOf returns the table of an aggregation.
func windowTableOf[K comparable, V any](
	at *typedNode[window.Key[K], operator.Change[V]], key codec[K], value codec[V], rows *windowStore[K, V],
) *windowTable[K, V] {
	t := newWindowTable(at, key, value, rows.spans, tableInfo{rows: rows.storeRef, isAlwaysStored: true})
	t.kept.rows = rows
	rows.spans.describe(at.run)
	_, at.cutsSessions = rows.spans.s.Limit()
	at.mergesWindows = rows.spans.session || rows.spans.isSliced || rows.spans.w.Kind() == span.Sliding
	t.info.lag.deletes = rows.spans.s.Gap()
	t.result = func() *typedNode[window.Key[K], V] {
		if t.kept.final == nil {
			o := gather(at.b, []NodeOption(nil))
			t.kept.final = add[window.Key[K], V](at.b, at.b.number(opFinal, o), o, at.node)
			t.kept.final.run.Earliest = rows.spans.earliest
			t.kept.final.formats, t.kept.final.partOf = at.formats, at.node
			rows.final = true
		}
		return t.kept.final
	}
	return t
}

// derived returns the table of an operator that computes each row from one row of from.
func derived[K comparable, V, V2 any](
	from *windowTable[K, V], out *typedNode[window.Key[K], operator.Change[V2]], value codec[V2], info tableInfo,
) *windowTable[K, V2] {
	info.parent = from.info
	return newWindowTable(out, from.key, value, from.spans, info)
}

// results makes the results of closed windows available on to. They are computed from those of
// from.
func results[K comparable, V, V2, F any](
	from *windowTable[K, V], to *windowTable[K, V2], what *op, f F,
	build func(*engine.Context, *graph.Node, F, engine.Receive[window.Key[K], V2]) engine.Receive[window.Key[K], V],
) {
	if from.result == nil {
		return
	}
	to.result = func() *typedNode[window.Key[K], V2] {
		if to.kept.final == nil {
			to.kept.final = addOperator(from.result(), what, gather(to.at.b, []NodeOption(nil)), true, f, build)
		}
		return to.kept.final
	}
}

// open returns the table's own store in a task. It returns nil if there is none, or after an error,
// which it keeps in w.
func (t *windowTable[K, V]) open(w *wiring) state.Table[window.Key[K], V] {
	if !t.info.stored() {
		return nil
	}
	name := t.kept.rows.decl.Name
	if t.spans.session {
		rows, err := operator.Store[state.Sessions[K, V]](w.task, name)
		if w.fail(err); err == nil {
			return operator.SessionRowsAsTable(rows)
		}
		return nil
	}
	rows, err := operator.Store[state.Windows[K, V]](w.task, name)
	if w.fail(err); err == nil {
		return operator.WindowRowsAsTable(rows)
	}
	return nil
}

func (t *windowTable[K, V]) of(w *wiring) operator.DerivedTable[window.Key[K], V] {
	return operator.DerivedTable[window.Key[K], V]{Rows: t.open(w), Old: t.info.sendsOld,
		AllDeletes: t.info.sendsAllDeletes(w)}
}

func (t *windowTable[K, V]) lookup(w *wiring) operator.Lookup[window.Key[K], V] {
	if t.info.stored() {
		if rows := t.open(w); rows != nil {
			return withPassing(w, t.info, operator.Stored(w.task, rows, 0))
		}
		return nil
	}
	return t.kept.lookup(w)
}

func (t *windowTable[K, V]) rowKeys(w *wiring) serde.Serde[window.Key[K]] {
	return keySerde(t.spans, rowKeys(w, t.info, t.key))
}

//go:noinline
func (t *windowTable[K, V]) side() side[window.Key[K], V] {
	if t == nil {
		return side[window.Key[K], V]{}
	}
	return side[window.Key[K], V]{t.at, t.info, t.lookup}
}

// Filter keeps the rows for which keep returns true.
func (t WindowTable[K, V]) Filter(keep func(window.Key[K], V) bool, opts ...NodeOption) WindowTable[K, V] {
	if t.t == nil {
		return t
	}
	from, o := t.t, gather(t.t.at.b, opts)
	out := add[window.Key[K], operator.Change[V]](from.at.b, from.at.b.number(opTableFilter, o), o, from.at.node)
	out.node.needs(keep != nil)
	to := derived(from, out, from.value, tableInfo{skipsDeletes: true})
	to.kept.lookup = func(w *wiring) operator.Lookup[window.Key[K], V] {
		return operator.FilterLookup(w.task, out.run, keep, from.lookup(w))
	}
	from.at.attach(out.node, func(w *wiring) engine.Receive[window.Key[K], operator.Change[V]] {
		return operator.FilterTable(w.task, out.run, keep, to.of(w), out.receive(w))
	})
	results(from, to, opFilter, keep, operator.Filter)
	return WindowTable[K, V]{to}
}

// MapValues changes the value of each row. f may be called more than once for a row. If f returns a
// nil pointer, there is no row.
func (t WindowTable[K, V]) MapValues[V2 any](f func(V) V2, opts ...NodeOption) WindowTable[K, V2] {
	if t.t == nil {
		return WindowTable[K, V2]{}
	}
	from, o := t.t, gather(t.t.at.b, opts)
	withKey := func(_ window.Key[K], v V) V2 { return f(v) }
	out := add[window.Key[K], operator.Change[V2]](from.at.b, from.at.b.number(opTableMapValues, o), o, from.at.node)
	out.run.OnlyMaps = operator.IsNull[V2]() == nil
	out.node.needs(f != nil)
	to := derived(from, out, inherit[V, V2](from.value, out.node), tableInfo{})
	to.kept.lookup = func(w *wiring) operator.Lookup[window.Key[K], V2] {
		return operator.MapLookup(w.task, out.run, withKey, from.lookup(w))
	}
	from.at.attach(out.node, func(w *wiring) engine.Receive[window.Key[K], operator.Change[V]] {
		return operator.MapTable(w.task, out.run, withKey, to.of(w), out.receive(w))
	})
	results(from, to, opMapValues, withKey, operator.MapFinal)
	return WindowTable[K, V2]{to}
}

// OnCommit sends updates only at commits: for each window that changed, its last value. See
// Table.OnCommit.
func (t WindowTable[K, V]) OnCommit() WindowTable[K, V] {
	if t.t == nil {
		return t
	}
	from, o := t.t, gather(t.t.at.b, []NodeOption(nil))
	out := add[window.Key[K], operator.Change[V]](from.at.b, from.at.b.number(opOnCommit, o), o, from.at.node)
	to := derived(from, out, from.value, tableInfo{onlyDelays: true, skipsDeletes: true})
	to.kept.lookup, to.result = onCommit(from.at, out, from.rowKeys, to.info, from.lookup), from.result
	return WindowTable[K, V]{to}
}

// GroupBy groups the rows by another key, as Table.GroupBy does. When a window expires, its row
// stays in the aggregate of its group. For groups within each window, see Regroup.
//
// No store has the contributions of windows. So a deploy that changes f, or a filter or map
// upstream of it, removes other values than the open windows have added. A backfill repairs that.
func (t WindowTable[K, V]) GroupBy[K2 comparable, V2 any](
	f func(window.Key[K], V) (K2, V2), opts ...GroupOption,
) GroupedTable[K2, V2] {
	if t.t == nil {
		return GroupedTable[K2, V2]{}
	}
	o := gather(t.t.at.b, opts)
	keys := func(w *wiring) serde.Serde[window.Key[K]] {
		return keySerde(t.t.spans, storedKeys(w, t.t.info, t.t.key))
	}
	lag := t.t.info.deleteLag()
	closes := func(k window.Key[K]) int64 { return t.t.spans.lastChange(k.End().UnixMilli(), lag) }
	out, rows := addGrouping(t.t.side(), keys, closes, f, o)
	return GroupedTable[K2, V2]{&groupedTable[K2, V2]{
		at: out, key: inherit[K, K2](t.t.key, out.node), value: inherit[V, V2](t.t.value, out.node), o: o, rows: rows,
	}}
}

// To writes the updates to a topic, partitioned by the key without its window. When a record merges
// sessions or makes one longer, the old sessions are deleted: To writes a null value under the
// start and end of each. Then it writes the new session. When a window expires, nothing is written:
// the topic keeps the last value of each window.
func (t WindowTable[K, V]) To(topic Topic[window.Key[K], V], opts ...SinkOption) {
	if t.t == nil {
		return
	}
	updates, spec := &flow{at: (*outlet)(t.t.at)}, specOf[window.Key[K], V](topic.spec)
	t.t.spans.fits(updates.toTable(spec, t.t.info, opts), spec.key.s)
}

// Stored keeps the rows in a store called name, as long as the windows that they are computed from.
// An aggregation is always stored, and needs no call of Stored.
func (t WindowTable[K, V]) Stored(name string, opts ...StateOption) WindowTable[K, V] {
	if t.t == nil {
		return t
	}
	n, o := t.t.at.node, gather(t.t.at.b, opts)
	if !t.t.info.mayStore(name, o) {
		return t
	}
	rows := declareWindows[K, V](n.b, name, t.t.spans, o)
	rows.setOwner(n, t.t.key, t.t.value)
	t.t.kept.rows = rows
	t.t.info.rows, t.t.info.isAlwaysStored = rows.storeRef, true
	return t
}

// Store returns the handle to query the windows or sessions. A processor can use it to open
// windows; for sessions it needs SessionStore. Build reports an error if the table has no store;
// see Stored.
func (t WindowTable[K, V]) Store() store.WindowHandle[K, V] {
	if rows := t.ownStore(); rows != nil {
		return rows.windows
	}
	return store.WindowHandle[K, V]{}
}

// SessionStore returns the handle with which a processor opens a table of sessions. Build reports
// an error if the table has other windows.
func (t WindowTable[K, V]) SessionStore() store.SessionHandle[K, V] {
	if t.t != nil && !t.t.spans.session {
		n := t.t.at.node
		n.b.faults.add(len(n.b.nodes), n.run.Name, "SessionStore was called on a table whose windows are not sessions",
			"use Store", caller())
		return store.SessionHandle[K, V]{}
	}
	if rows := t.ownStore(); rows != nil {
		return rows.sessions
	}
	return store.SessionHandle[K, V]{}
}

// ownStore returns the table's own store and marks it as used.
func (t WindowTable[K, V]) ownStore() *windowStore[K, V] {
	if t.t == nil {
		return nil
	}
	if t.t.kept.rows == nil {
		n := t.t.at.node
		n.b.faults.add(len(n.b.nodes), n.run.Name, "the table is not stored", "call Stored with a name before Store",
			caller())
		return nil
	}
	t.t.info.hasHandle = true
	return t.t.kept.rows
}

// WithValue sets the serde of the value for the operators that follow.
func (t WindowTable[K, V]) WithValue(value serde.Serde[V]) WindowTable[K, V] {
	if t.t == nil {
		return t
	}
	out := *t.t
	out.value = codec[V]{s: value, from: t.t.at.node}
	out.at.node.checkSerde(value != nil, "WithValue")
	return WindowTable[K, V]{&out}
}
