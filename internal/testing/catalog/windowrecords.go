//go:build scenarios

package catalog

import (
	"iter"
	"slices"

	"github.com/kolkstreams/kolk/processor"
)

type (
	windowRecord = processor.Record[inWindow, int64]
	windowKeyed  = processor.FixedKeyRecord[inWindow, int64]
)

// windowRecordEntries are more operators that a WindowStream shares with a Stream.
var windowRecordEntries = []entry{
	{"WindowStream.FilterValues", oneWindowStream, aWindowStream, 0, func(s site) any {
		return s.windowStream().FilterValues(func(v int64) bool { return s.keeps("", v) })
	}, each(func(n *node, r rec) (rec, bool) { return r, n.keeps("", r.value) })},
	{"WindowStream.FilterRecord", oneWindowStream, aWindowStream, 0, func(s site) any {
		return s.windowStream().FilterRecord(func(r windowRecord) bool { return s.keepsWindow(r.Key, r.Value) })
	}, filter},
	{"WindowStream.Peek", oneWindowStream, aWindowStream, 0, func(s site) any {
		return s.windowStream().Peek(func(inWindow, int64) {})
	}, same},
	{"WindowStream.TryMapValues", oneWindowStream, aWindowStream, 0, func(s site) any {
		return s.windowStream().TryMapValues(func(v int64) (int64, error) { return step(v), nil })
	}, mapValues},
	{"WindowStream.FlatMapValues", oneWindowStream, aWindowStream, 0, func(s site) any {
		return s.windowStream().FlatMapValues(func(v int64) iter.Seq[int64] { return slices.Values(s.spread(v)) })
	}, flatMap},
	{"WindowStream.MapRecordValues", oneWindowStream, aWindowStream, 0, func(s site) any {
		return s.windowStream().MapRecordValues(func(r windowKeyed) windowKeyed { return r.WithValue(step(r.Value)) })
	}, mapValues},
	{"WindowStream.MapRecord", oneWindowStream, aStream, rekeys, func(s site) any {
		return s.windowStream().MapRecord(func(r windowRecord) record {
			k, v := s.unwindow(r.Key, r.Value)
			return r.WithKey(k).WithValue(v)
		})
	}, unwindow},
	{"WindowStream.FlatMap", oneWindowStream, aStream, rekeys, func(s site) any {
		return s.windowStream().FlatMap(func(k inWindow, v int64) iter.Seq2[string, int64] {
			return func(yield func(string, int64) bool) { yield(s.unwindow(k, v)) }
		})
	}, unwindow},
	{"WindowStream.SelectKey", oneWindowStream, aStream, rekeys, func(s site) any {
		return s.windowStream().MapWithKey(func(k inWindow, v int64) int64 { return withStart(v, k.Start().UnixMilli()) }).
			SelectKey(func(k inWindow, v int64) string { return s.rekey(k.Key, v) })
	}, unwindow},
	{"WindowStream.Merge", kinds{aWindowStream, aWindowStream}, aWindowStream, 0, func(s site) any {
		return s.windowStream().Merge(s.arg[windowStream](1))
	}, same},
	{"WindowStream.ToEach", oneWindowStream, aWindowStream, 0, func(s site) any {
		s.windowStream().ToEach(s.windowTopic(s.via()), func(inWindow, int64) string { return s.via() })
		return s.windowStream().MapValues(step)
	}, toEach},
}
