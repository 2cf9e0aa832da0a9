package topology

import (
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/window"
)

// Final sends one result per key and window, when the window closes: when stream time passes the
// end of the window plus the grace period. It needs no buffer. Each result is sent once, even if
// the application is restarted or the task moves. The window does not change afterwards: later
// records for it are late.
//
// Stream time is the largest event time that has reached the aggregation. While no records arrive,
// the last windows stay open: see "Time" in the package comment. kolk.Config.CloseIdle closes them
// by the wall clock. It closes nothing while a backlog is read, so a replay also sends each window
// once, but counts the records that were late only because of CloseIdle.
//
// A result has the event time of the last record in its window; for a session, the end of the
// session. Its headers are those of the record that closed the window. Windows that close at the
// same moment are sent in the order of their starts, then of their encoded keys. Sessions are sent
// in the order of their ends, then starts, then keys. Unlike in Kafka Streams, no result is lost
// when stream time makes a long jump.
//
// If very many windows close at once, their results are sent over several transactions. After a
// crash in between, the remaining results lack the headers.
//
// Final does not work on a table downstream of Suppress or Throttle: call Final on the table
// before. On a join of tables use Suppress(name, UntilWindowCloses()) instead. Build reports an
// error in both cases.
func (t WindowTable[K, V]) Final() WindowStream[K, V] {
	if t.t == nil {
		return WindowStream[K, V]{}
	}
	if t.t.result == nil {
		if t.t.info.joins() {
			t.t.at.node.fault("Final was called on a join of tables, whose sides close their windows each at its own time",
				"use Suppress with UntilWindowCloses")
		} else if t.t.info.origin().isWindowLists {
			t.t.at.node.fault("Final was called on Lists, whose updates wait for a commit", "call Final on the ranking")
		} else {
			t.t.at.node.fault("Final was called on a table whose updates are held back",
				"call Final on the table before Suppress or Throttle")
		}
		return WindowStream[K, V]{}
	}
	return WindowStream[K, V]{&windowStream[K, V]{at: t.t.result(), key: t.t.key, value: t.t.value, spans: t.t.spans}}
}

// Stream returns every update as an event. It leaves out the deletes of sessions that were merged
// into a longer one; Changes includes them.
func (t WindowTable[K, V]) Stream() WindowStream[K, V] {
	if t.t == nil {
		return WindowStream[K, V]{}
	}
	return WindowStream[K, V]{&windowStream[K, V]{
		at: addUpdates(t.t.at), key: t.t.key, value: t.t.value, spans: t.t.spans,
	}}
}

// Changes returns every update as an event, deletes included. f turns the old and the new value
// into the value of the event.
func (t WindowTable[K, V]) Changes[R any](f func(window.Key[K], Change[V]) R) WindowStream[K, R] {
	if t.t == nil {
		return WindowStream[K, R]{}
	}
	out := addChanges(t.t.side(), f, gather(t.t.at.b, []NodeOption(nil)))
	return WindowStream[K, R]{&windowStream[K, R]{
		at: out, key: t.t.key, value: inherit[V, R](t.t.value, out.node), spans: t.t.spans,
	}}
}

// WindowStream is a stream whose keys have a window. It has the methods of Stream that take one
// record at a time. For joins, processors, Split and operators with state, get a plain stream from
// ByKey, Map or [WindowKeyed]. The zero WindowStream is not part of any topology.
type WindowStream[K comparable, V any] struct{ s *windowStream[K, V] }

type windowStream[K comparable, V any] struct {
	at    *typedNode[window.Key[K], V]
	key   codec[K]
	value codec[V]
	spans *spans
}

// Filter keeps the records for which keep returns true.
func (s WindowStream[K, V]) Filter(keep func(window.Key[K], V) bool, opts ...NodeOption) WindowStream[K, V] {
	if s.s == nil {
		return s
	}
	out := *s.s
	out.at = addOperator(s.s.at, opFilter, gather(s.s.at.b, opts), keep != nil, keep, operator.Filter)
	return WindowStream[K, V]{&out}
}

// MapValues changes the value of each record.
func (s WindowStream[K, V]) MapValues[V2 any](f func(V) V2, opts ...NodeOption) WindowStream[K, V2] {
	return inSameWindows(s, opMapValues, opts, f != nil, f, operator.MapValues)
}

// MapWithKey changes the value of each record; f also gets the key and its window, which stay as
// they are.
func (s WindowStream[K, V]) MapWithKey[V2 any](f func(window.Key[K], V) V2, opts ...NodeOption) WindowStream[K, V2] {
	return inSameWindows(s, opMapValues, opts, f != nil, f, operator.MapWithKey)
}

// Map returns a plain stream with the keys and values that f returns.
func (s WindowStream[K, V]) Map[K2 comparable, V2 any](
	f func(window.Key[K], V) (K2, V2), opts ...NodeOption,
) Stream[K2, V2] {
	return withoutWindows(s, opMap, opts, f != nil, f, operator.Map)
}

// ByKey returns a plain stream whose keys are the keys without their windows. f returns the values,
// and can put the window into them. The records stay in their partitions, so no repartition topic
// is needed.
func (s WindowStream[K, V]) ByKey[V2 any](f func(window.Key[K], V) V2, opts ...NodeOption) Stream[K, V2] {
	if s.s == nil {
		return Stream[K, V2]{}
	}
	at := addOperator(s.s.at, opMap, gather(s.s.at.b, opts), f != nil,
		func(k window.Key[K], v V) (K, V2) { return k.Key, f(k, v) }, operator.Map)
	return Stream[K, V2]{&stream[K, V2]{at: at, key: s.s.key, value: inherit[V, V2](s.s.value, at.node)}}
}

// To writes the stream to a topic, partitioned by the key without its window.
func (s WindowStream[K, V]) To(topic Topic[window.Key[K], V], opts ...SinkOption) {
	if s.s == nil {
		return
	}
	records, spec := &flow{at: (*outlet)(s.s.at)}, specOf[window.Key[K], V](topic.spec)
	s.s.spans.fits(records.to(spec, nil, true, opts), spec.key.s)
}

// WithValue sets the serde of the value for the operators that follow.
func (s WindowStream[K, V]) WithValue(value serde.Serde[V]) WindowStream[K, V] {
	if s.s == nil {
		return s
	}
	out := *s.s
	out.value = codec[V]{s: value, from: s.s.at.node}
	out.at.node.checkSerde(value != nil, "WithValue")
	return WindowStream[K, V]{&out}
}

// WindowKeyed turns a WindowStream into a plain stream whose keys are window.Keys. So you can call
// all methods of Stream. The keys are written with window.KeySerde or window.SessionKeySerde. The
// stream stays partitioned by the key without its window. If no serde for the keys is known, set
// one with WithKey.
func WindowKeyed[K comparable, V any](s WindowStream[K, V]) Stream[window.Key[K], V] {
	if s.s == nil {
		return Stream[window.Key[K], V]{}
	}
	return Stream[window.Key[K], V]{&stream[window.Key[K], V]{
		at: s.s.at, key: windowCodec(s.s.at.node, s.s.key, s.s.spans), value: s.s.value,
	}}
}

// WindowKeyedTable is WindowKeyed for tables. When a window expires, its row is not deleted from
// the tables that are derived from the result.
func WindowKeyedTable[K comparable, V any](t WindowTable[K, V]) Table[window.Key[K], V] {
	if t.t == nil {
		return Table[window.Key[K], V]{}
	}
	from := t.t
	to := newTable(from.at, windowCodec(from.at.node, from.key, from.spans), from.value, tableInfo{
		parent: from.info, onlyDelays: true, skipsDeletes: true,
	})
	to.kept.lookup = from.lookup
	return Table[window.Key[K], V]{to}
}

// windowCodec returns the serde of keys with windows, made from the serde of the plain keys.
func windowCodec[K comparable](n *node, key codec[K], x *spans) codec[window.Key[K]] {
	out := codec[window.Key[K]]{from: n}
	if s, ok := key.find(n.b); ok && key.conflict == nil {
		out.s = keySerde(x, s)
	}
	return out
}
