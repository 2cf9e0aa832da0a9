package topology

import (
	"iter"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// Stream is a stream of records. It is a small value that stands for a place in the topology. You
// can copy it and use it several times; each use gets every record. The zero Stream is not part of
// any topology, and neither is anything derived from it.
//
// # Shared values
//
// The uses of a stream or table get each value in the order in which you declared them. Each has
// its own copy of a value that was read from a topic, except for the targets of unexported
// pointers. But they share the pointers, maps and slices of a value that a function has made. So do
// the records of a FlatMap or processor that sends one value several times, and the results of
// overlapping windows that contain the record. These rules say when a function may change its
// argument in place:
//
//   - Map, MapValues and processors may, unless the value is shared in one of these ways.
//   - The function of a join may: see Stream.JoinTable.
//   - An aggregation in hopping or sliding windows may change the aggregate, but not the value.
//   - The function of Sequence may, except for the last record of a match with Overlap.
//   - Peek, and functions that return a condition, key, id or score, never may. A topic downstream
//     may get the bytes of the input, without the change.
//
// topologytest and the command dev give the notice changed-value for a change that another branch,
// window or match sees, and for one in Peek, Filter, SelectKey, Split or Deduplicate. Of a very
// large map or slice, they check only the length. In production nothing is checked.
type Stream[K comparable, V any] struct{ s *stream[K, V] }

type stream[K comparable, V any] struct {
	at        *typedNode[K, V]
	key       codec[K]
	value     codec[V]
	fromKey   unchanged[K]
	fromValue unchanged[V]
	rekeyedBy *node // the operator that last changed the keys, if no topic follows it; else nil
}

// withNewValues returns s behind an operator that keeps the key.
func withNewValues[K comparable, V, V2 any](s *stream[K, V], at *typedNode[K, V2]) *stream[K, V2] {
	return &stream[K, V2]{
		at: at, key: s.key, value: inherit[V, V2](s.value, at.node), fromKey: s.fromKey, rekeyedBy: s.rekeyedBy,
	}
}

// withNewKeys returns s behind an operator that changes the key.
func withNewKeys[K comparable, V any, K2 comparable, V2 any](s *stream[K, V], at *typedNode[K2, V2]) *stream[K2, V2] {
	return &stream[K2, V2]{
		at: at, key: inherit[K, K2](s.key, at.node), value: inherit[V, V2](s.value, at.node), rekeyedBy: at.node,
	}
}

// withNewNode returns s behind an operator that keeps keys and values.
func withNewNode[K comparable, V any](s *stream[K, V], at *typedNode[K, V]) *stream[K, V] {
	out := *s
	out.at = at
	return &out
}

// apply adds an operator without state. build makes the operator from f, the user's function.
// derive returns the stream behind the operator.
func apply[K comparable, V any, K2 comparable, V2, F, O any](
	s Stream[K, V], what *op, opts []O, given bool, f F,
	build func(*engine.Context, *graph.Node, F, engine.Receive[K2, V2]) engine.Receive[K, V],
	derive func(*stream[K, V], *typedNode[K2, V2]) *stream[K2, V2],
) Stream[K2, V2] {
	if s.s == nil {
		return Stream[K2, V2]{}
	}
	return Stream[K2, V2]{derive(s.s, addOperator(s.s.at, what, gather(s.s.at.b, opts), given, f, build))}
}

// keeping adds an operator that keeps the records for which keep returns true.
//
//go:noinline
func keeping[K comparable, V any](
	s Stream[K, V], what *op, opts []NodeOption, given bool, keep func(*engine.Rec, K, V) bool,
) Stream[K, V] {
	return streamOf[K, V](flowOf(s.s).then(what, opts, given, func(t *engine.Context, n *graph.Node, next any) any {
		return operator.Keep(t, n, keep, next.(engine.Receive[K, V]))
	}))
}

// Filter keeps the records for which keep returns true.
//
//go:noinline
func (s Stream[K, V]) Filter(keep func(K, V) bool, opts ...NodeOption) Stream[K, V] {
	return keeping(s, opFilter, opts, keep != nil, func(_ *engine.Rec, k K, v V) bool { return keep(k, v) })
}

// FilterValues is Filter with a function of the value only. A method expression such as Order.Paid
// fits.
//
//go:noinline
func (s Stream[K, V]) FilterValues(keep func(V) bool, opts ...NodeOption) Stream[K, V] {
	return keeping(s, opFilter, opts, keep != nil, func(_ *engine.Rec, _ K, v V) bool { return keep(v) })
}

// FilterRecord is Filter with a function of the whole record: it sees null keys, the time and the
// headers.
//
//go:noinline
func (s Stream[K, V]) FilterRecord(keep func(processor.Record[K, V]) bool, opts ...NodeOption) Stream[K, V] {
	return keeping(s, opFilterRecord, opts, keep != nil,
		func(r *engine.Rec, k K, v V) bool { return keep(operator.RecordOf(r, k, v)) })
}

// Map turns each record into one record with a new key and value. If the result is grouped or
// joined by key, it goes through a repartition topic.
func (s Stream[K, V]) Map[K2 comparable, V2 any](f func(K, V) (K2, V2), opts ...NodeOption) Stream[K2, V2] {
	return apply(s, opMap, opts, f != nil, f, operator.Map, withNewKeys)
}

// MapValues changes the value of each record.
func (s Stream[K, V]) MapValues[V2 any](f func(V) V2, opts ...NodeOption) Stream[K, V2] {
	return apply(s, opMapValues, opts, f != nil, f, operator.MapValues, withNewValues)
}

// MapWithKey changes the value of each record; f also gets the key, which stays as it is.
func (s Stream[K, V]) MapWithKey[V2 any](f func(K, V) V2, opts ...NodeOption) Stream[K, V2] {
	return apply(s, opMapValues, opts, f != nil, f, operator.MapWithKey, withNewValues)
}

// MapRecord changes the whole record, including its time and headers. Like Map it may change the
// key. Set NullKey for a null key. A time before 1970 is an error of the record.
//
// A record that gets an earlier time keeps its place among the others. Windows downstream can then
// drop it as late, depending on timing. A join finds a table as it is at that place, without the
// rows whose TTL has ended. To take the event time from the value, use Topic.TimedBy. Otherwise add
// the difference to the grace period downstream.
func (s Stream[K, V]) MapRecord[K2 comparable, V2 any](
	f func(processor.Record[K, V]) processor.Record[K2, V2], opts ...NodeOption,
) Stream[K2, V2] {
	return apply(s, opMapRecord, opts, f != nil, f, operator.MapRecord, withNewKeys)
}

// MapRecordValues changes value, time and headers, but not the key. So no repartition topic is
// needed. f must derive its result from the record that it gets.
func (s Stream[K, V]) MapRecordValues[V2 any](
	f func(processor.FixedKeyRecord[K, V]) processor.FixedKeyRecord[K, V2], opts ...NodeOption,
) Stream[K, V2] {
	return apply(s, opMapFixedKey, opts, f != nil, f, operator.MapRecordValues, withNewValues)
}

// TryMapValues is MapValues with a function that can fail. The policy of OnError decides about
// failed records; the default is the policy of the application.
func (s Stream[K, V]) TryMapValues[V2 any](f func(V) (V2, error), opts ...TryOption) Stream[K, V2] {
	return apply(s, opMapValues, opts, f != nil, f, operator.TryMapValues, withNewValues)
}

// FlatMap turns each record into any number of records with new keys. A nil sequence means none.
func (s Stream[K, V]) FlatMap[K2 comparable, V2 any](
	f func(K, V) iter.Seq2[K2, V2], opts ...NodeOption,
) Stream[K2, V2] {
	return apply(s, opFlatMap, opts, f != nil, f, operator.FlatMap, withNewKeys)
}

// FlatMapValues turns each record into any number of records with the same key. strings.FieldsSeq
// fits as f; slices.Values returns a sequence for a slice. A nil sequence means none.
func (s Stream[K, V]) FlatMapValues[V2 any](f func(V) iter.Seq[V2], opts ...NodeOption) Stream[K, V2] {
	return apply(s, opFlatMapValues, opts, f != nil, f, operator.FlatMapValues, withNewValues)
}

// SelectKey gives each record a new key. The key is not null; use MapRecord for null keys.
//
// The record stays in the task that has read it. Aggregations, joins of streams, ToTable,
// Deduplicate, InOrder and Sequence then add a repartition topic by themselves, and a join with a
// global table needs none. Call Repartition yourself before a join with a table, and before a
// processor with a store. Before To, you need it only if the records of each new key must be
// written in order, which NewUnordered does not promise.
func (s Stream[K, V]) SelectKey[K2 comparable](key func(K, V) K2, opts ...NodeOption) Stream[K2, V] {
	if s.s == nil {
		return Stream[K2, V]{}
	}
	return Stream[K2, V]{selectKey(s.s, key, gather(s.s.at.b, opts))}
}

func selectKey[K comparable, V any, K2 comparable](s *stream[K, V], key func(K, V) K2, o settings) *stream[K2, V] {
	out := withNewKeys(s, addOperator(s.at, opSelectKey, o, key != nil, key, operator.SelectKey))
	out.value, out.fromValue = s.value, s.fromValue
	return out
}

// Peek calls f for each record and passes the record on unchanged. After a failure f may be called
// again for the same record. f must not change the value: use MapValues for that.
//
//go:noinline
func (s Stream[K, V]) Peek(f func(K, V), opts ...NodeOption) Stream[K, V] {
	return keeping(s, opPeek, opts, f != nil, func(_ *engine.Rec, k K, v V) bool { f(k, v); return true })
}

// Merge combines streams of the same types into one. The records of one partition keep their order.
// The streams are merged by event time. With NewUnordered, do not rely on the order of records of
// different streams.
//
// The streams must have equal serdes; see NewTopic. A stream without a serde takes that of the
// others. If the serdes differ, Build reports an error where one is needed. WithKey or WithValue
// after Merge settles it.
//
// If an operator with state follows, the input topics must be co-partitioned. Otherwise call
// Repartition after Merge.
//
// In a backlog, the state downstream can grow for a while: if one stream is sparse, until its next
// record is processed; and with NewUnordered, if only one stream passes a repartition topic, until
// that stream has caught up.
func (s Stream[K, V]) Merge(others ...Stream[K, V]) Stream[K, V] {
	flows := make([]*flow, len(others))
	for i, other := range others {
		flows[i] = flowOf(other.s)
	}
	return streamOf[K, V](flowOf(s.s).merge(flows))
}

// sameBuilder reports whether a stream or table that was passed to n belongs to the same Builder.
// If not, it reports a fault at n.
func sameBuilder(n *node, known bool, builderOf func() *Builder, what string) bool {
	switch {
	case !known:
		n.fault("it was given a zero "+what,
			"use one that a Builder's method returned; a fault before this one may be the cause")
	case builderOf() != n.b:
		n.fault("it was given a "+what+" of another Builder", "declare one topology with one Builder")
	default:
		return true
	}
	return false
}

// WithKey sets the serde of the key for the operators that follow.
func (s Stream[K, V]) WithKey(key serde.Serde[K]) Stream[K, V] {
	return streamOf[K, V](flowOf(s.s).withSerde("key", key))
}

// WithValue sets the serde of the value for the operators that follow.
func (s Stream[K, V]) WithValue(value serde.Serde[V]) Stream[K, V] {
	return streamOf[K, V](flowOf(s.s).withSerde("value", value))
}

func (n *node) checkSerde(given bool, method string) {
	if !given {
		n.b.faults.add(len(n.b.nodes), n.run.Name, method+" was given no serde", "give one, or leave "+method+" out",
			caller())
	}
}
