package topology

import (
	"fmt"
	"iter"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/window"
)

// The methods in this file cannot call those of Stream: Go allows no method of WindowStream[K, V]
// to lead to a Stream[window.Key[K], V]. TestWindowStreamKeepsUpWithStream compares the two.

// keepingWindows is keeping for a WindowStream.
//
//go:noinline
func keepingWindows[K comparable, V any](
	s WindowStream[K, V], what *op, opts []NodeOption, given bool, keep func(*engine.Rec, window.Key[K], V) bool,
) WindowStream[K, V] {
	if s.s == nil {
		return s
	}
	in, out := &flow{at: (*outlet)(s.s.at)}, *s.s
	kept := in.then(what, opts, given, func(t *engine.Context, n *graph.Node, next any) any {
		return operator.Keep(t, n, keep, next.(engine.Receive[window.Key[K], V]))
	})
	out.at = (*typedNode[window.Key[K], V])(kept.at)
	return WindowStream[K, V]{&out}
}

// inSameWindows adds an operator without state that keeps keys and windows.
func inSameWindows[K comparable, V, V2, F, O any](
	s WindowStream[K, V], what *op, opts []O, given bool, f F,
	build func(*engine.Context, *graph.Node, F, engine.Receive[window.Key[K], V2]) engine.Receive[window.Key[K], V],
) WindowStream[K, V2] {
	if s.s == nil {
		return WindowStream[K, V2]{}
	}
	at := addOperator(s.s.at, what, gather(s.s.at.b, opts), given, f, build)
	return WindowStream[K, V2]{&windowStream[K, V2]{
		at: at, key: s.s.key, value: inherit[V, V2](s.s.value, at.node), spans: s.s.spans,
	}}
}

// withoutWindows adds an operator without state that makes new keys.
func withoutWindows[K comparable, V any, K2 comparable, V2, F any](
	s WindowStream[K, V], what *op, opts []NodeOption, given bool, f F,
	build func(*engine.Context, *graph.Node, F, engine.Receive[K2, V2]) engine.Receive[window.Key[K], V],
) Stream[K2, V2] {
	if s.s == nil {
		return Stream[K2, V2]{}
	}
	at := addOperator(s.s.at, what, gather(s.s.at.b, opts), given, f, build)
	return Stream[K2, V2]{&stream[K2, V2]{
		at: at, key: inherit[K, K2](s.s.key, at.node), value: inherit[V, V2](s.s.value, at.node), rekeyedBy: at.node,
	}}
}

// FilterValues is Filter with a function of the value only.
//
//go:noinline
func (s WindowStream[K, V]) FilterValues(keep func(V) bool, opts ...NodeOption) WindowStream[K, V] {
	return keepingWindows(s, opFilter, opts, keep != nil,
		func(_ *engine.Rec, _ window.Key[K], v V) bool { return keep(v) })
}

// FilterRecord is Filter with a function of the whole record, including its time and headers.
//
//go:noinline
func (s WindowStream[K, V]) FilterRecord(
	keep func(processor.Record[window.Key[K], V]) bool, opts ...NodeOption,
) WindowStream[K, V] {
	return keepingWindows(s, opFilterRecord, opts, keep != nil,
		func(r *engine.Rec, k window.Key[K], v V) bool { return keep(operator.RecordOf(r, k, v)) })
}

// Peek calls f for each record and passes the record on. See Stream.Peek.
//
//go:noinline
func (s WindowStream[K, V]) Peek(f func(window.Key[K], V), opts ...NodeOption) WindowStream[K, V] {
	return keepingWindows(s, opPeek, opts, f != nil,
		func(_ *engine.Rec, k window.Key[K], v V) bool { f(k, v); return true })
}

// TryMapValues is MapValues with a function that can fail. See Stream.TryMapValues.
func (s WindowStream[K, V]) TryMapValues[V2 any](f func(V) (V2, error), opts ...TryOption) WindowStream[K, V2] {
	return inSameWindows(s, opMapValues, opts, f != nil, f, operator.TryMapValues)
}

// FlatMapValues turns each record into any number of records with the same key and window.
func (s WindowStream[K, V]) FlatMapValues[V2 any](f func(V) iter.Seq[V2], opts ...NodeOption) WindowStream[K, V2] {
	return inSameWindows(s, opFlatMapValues, opts, f != nil, f, operator.FlatMapValues)
}

// MapRecordValues changes value, time and headers, but neither key nor window. See
// Stream.MapRecordValues.
func (s WindowStream[K, V]) MapRecordValues[V2 any](
	f func(processor.FixedKeyRecord[window.Key[K], V]) processor.FixedKeyRecord[window.Key[K], V2], opts ...NodeOption,
) WindowStream[K, V2] {
	return inSameWindows(s, opMapFixedKey, opts, f != nil, f, operator.MapRecordValues)
}

// MapRecord returns a plain stream with the records that f returns. See Stream.MapRecord.
func (s WindowStream[K, V]) MapRecord[K2 comparable, V2 any](
	f func(processor.Record[window.Key[K], V]) processor.Record[K2, V2], opts ...NodeOption,
) Stream[K2, V2] {
	return withoutWindows(s, opMapRecord, opts, f != nil, f, operator.MapRecord)
}

// FlatMap turns each record into any number of records of a plain stream, with new keys.
func (s WindowStream[K, V]) FlatMap[K2 comparable, V2 any](
	f func(window.Key[K], V) iter.Seq2[K2, V2], opts ...NodeOption,
) Stream[K2, V2] {
	return withoutWindows(s, opFlatMap, opts, f != nil, f, operator.FlatMap)
}

// SelectKey returns a plain stream with new keys. To only drop the window, use ByKey, which needs
// no repartition topic.
func (s WindowStream[K, V]) SelectKey[K2 comparable](key func(window.Key[K], V) K2, opts ...NodeOption) Stream[K2, V] {
	return withoutWindows(s, opSelectKey, opts, key != nil, key, operator.SelectKey)
}

// ToEach writes each record to the topic whose name choose returns. See To and Stream.ToEach.
//
//go:noinline
func (s WindowStream[K, V]) ToEach(
	topic Topic[window.Key[K], V], choose func(window.Key[K], V) string, opts ...SinkOption,
) {
	if s.s == nil {
		return
	}
	records, spec := &flow{at: (*outlet)(s.s.at)}, specOf[window.Key[K], V](topic.spec)
	sink := records.to(spec, func(k, v any) string { return choose(*k.(*window.Key[K]), *v.(*V)) }, choose != nil, opts)
	if sink != nil {
		s.s.spans.fits(sink, spec.key.s)
	}
}

// Merge combines streams into one, as Stream.Merge does. They must all have sessions, or all the
// same windows; grace and retention may differ.
//
//go:noinline
func (s WindowStream[K, V]) Merge(others ...WindowStream[K, V]) WindowStream[K, V] {
	if s.s == nil {
		return s
	}
	flows, windows := make([]*flow, 1+len(others)), []*spans(nil)
	for i, in := range append([]WindowStream[K, V]{s}, others...) {
		if in.s != nil { // merge reports a zero stream
			flows[i] = &flow{at: (*outlet)(in.s.at), key: anyCodec(in.s.key), value: anyCodec(in.s.value)}
			windows = append(windows, in.s.spans)
		}
	}
	out := flows[0].merge(flows[1:])
	checkMergedWindows(out.at.node, windows)
	return WindowStream[K, V]{&windowStream[K, V]{
		at: (*typedNode[window.Key[K], V])(out.at), key: codec[K](out.key), value: codec[V](out.value), spans: s.s.spans,
	}}
}

// checkMergedWindows reports windows whose keys one serde cannot write.
func checkMergedWindows(n *node, all []*spans) {
	for _, x := range all[1:] {
		if x.session != all[0].session || x.w.Bare() != all[0].w.Bare() {
			n.fault(fmt.Sprintf("it merges different windows: %s and %s", all[0], x),
				"call ByKey or Map on each stream, and merge the results")
		}
	}
}
