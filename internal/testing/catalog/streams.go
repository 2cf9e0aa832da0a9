//go:build scenarios

package catalog

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
)

type (
	record = processor.Record[string, int64]
	keyed  = processor.FixedKeyRecord[string, int64]
)

var (
	oneStream  = kinds{aStream}
	twoStreams = kinds{aStream, aStream}
)

// streamEntries are the operators of streams that look at one record at a time.
var streamEntries = []entry{
	{"Stream.Filter", oneStream, aStream, 0, func(s site) any { return s.stream().Filter(s.keeps) }, filter},
	{"Stream.FilterValues", oneStream, aStream, 0, func(s site) any {
		return s.stream().FilterValues(func(v int64) bool { return s.keeps("", v) })
	}, each(func(n *node, r rec) (rec, bool) { return r, n.keeps("", r.value) })},
	{"Stream.FilterRecord", oneStream, aStream, 0, func(s site) any {
		return s.stream().FilterRecord(func(r record) bool { return s.keeps(r.Key, r.Time.UnixMilli()<<32) })
	}, each(func(n *node, r rec) (rec, bool) { return r, n.keeps(r.key, r.time<<32) })},
	{"Stream.Map", oneStream, aStream, rekeys, func(s site) any {
		return s.stream().Map(func(k string, v int64) (string, int64) { return s.rekey(k, v), step(v) })
	}, each(func(n *node, r rec) (rec, bool) { return n.rekeyed(r).with(step(r.value)), true })},
	{"Stream.MapValues", oneStream, aStream, 0, func(s site) any { return s.stream().MapValues(step) }, mapValues},
	{"Stream.MapWithKey", oneStream, aStream, 0, func(s site) any {
		return s.stream().MapWithKey(stepWithKey)
	}, mapWithKey},
	{"Stream.TryMapValues", oneStream, aStream, 0, func(s site) any {
		return s.stream().TryMapValues(func(v int64) (int64, error) { return step(v), nil })
	}, mapValues},
	{"Stream.MapRecord", oneStream, aStream, rekeys, func(s site) any {
		return s.stream().MapRecord(func(r record) record {
			r.Key, r.Time = s.rekey(r.Key, r.Value), r.Time.Add(-ms(s.shift(r.Value)))
			return r
		})
	}, each(func(n *node, r rec) (rec, bool) { r.time -= n.shift(r.value); return n.rekeyed(r), true })},
	{"Stream.MapRecordValues", oneStream, aStream, 0, func(s site) any {
		return s.stream().MapRecordValues(func(r keyed) keyed {
			r.Time = r.Time.Add(-ms(s.shift(r.Value)))
			return r
		})
	}, each(func(n *node, r rec) (rec, bool) { r.time -= n.shift(r.value); return r, true })},
	{"Stream.FlatMap", oneStream, aStream, rekeys, func(s site) any {
		return s.stream().FlatMap(func(k string, v int64) iter.Seq2[string, int64] {
			return func(yield func(string, int64) bool) {
				for _, v := range s.spread(v) {
					if !yield(s.rekey(k, v), v) {
						return
					}
				}
			}
		})
	}, flatMap},
	{"Stream.FlatMapValues", oneStream, aStream, 0, func(s site) any {
		return s.stream().FlatMapValues(func(v int64) iter.Seq[int64] { return slices.Values(s.spread(v)) })
	}, flatMap},
	{"Stream.SelectKey", oneStream, aStream, rekeys, func(s site) any {
		if s.uses("through structs") {
			return s.throughStructs().SelectKey(s.rekey)
		}
		return s.stream().SelectKey(s.rekey)
	}, selectKey},
	{"Stream.Peek", oneStream, aStream, 0, func(s site) any { return s.stream().Peek(func(string, int64) {}) }, same},
	{"Stream.Merge", twoStreams, aStream, 0, func(s site) any { return s.stream().Merge(s.arg[stream](1)) }, same},
	{"Stream.Split", oneStream, aSplit, 0, func(s site) any { return s.stream().Split() }, same},
	{"Split.Branch", kinds{aSplit}, aStream, 0, func(s site) any { return s.arg[split](0).Branch(s.id, s.keeps) }, branch},
	{"Split.Rest", kinds{aSplit}, aStream, 0, func(s site) any { return s.arg[split](0).Rest() }, branch},

	{"Stream.Repartition", oneStream, aStream, viaTopic | keepsOrder, func(s site) any {
		if s.uses("RepartitionAs") {
			return s.stream().RepartitionAs(s.id, topology.Librdkafka)
		}
		return s.stream().Repartition(s.id)
	}, same},
	{"Stream.RepartitionBy", oneStream, aStream, viaTopic | keepsOrder, func(s site) any {
		return s.stream().RepartitionBy(s.id, func(k string, _ int64, n int) int { return partitionOf(k, n) })
	}, same},
	{"Stream.To", oneStream, aStream, viaTopic | rereads, func(s site) any {
		if s.has(cuts) {
			return s.cutTopic()
		}
		s.stream().To(topic(s.via()))
		return s.b.Stream(topic(s.via()))
	}, readAgain},
	{"Stream.ToEach", oneStream, aStream, 0, func(s site) any {
		s.stream().ToEach(topic(s.via()), func(string, int64) string { return s.via() })
		return s.stream().MapValues(step)
	}, toEach},
	{"Stream.LookUpAsync", oneStream, aStream, delays | keepsOrder, func(s site) any {
		calls := topology.Calls{AtOnce: int(s.pick("calls", 1, 4, 16)), Timeout: time.Minute, Retries: 1000}
		return s.stream().LookUpAsync(s.id, calls, func(ctx context.Context, _ string, v int64) (int64, error) {
			if s.hooks.Call == nil {
				return step(v), nil
			}
			return step(v), s.hooks.Call(ctx, s.id)
		})
	}, mapValues},
}

// keeps is the function of filters. Some let few records through.
func (n *node) keeps(k string, v int64) bool {
	return hash(k, uint64(marksOf(v)), n.salt)%100 < n.pick("percent", 4, 12, 50, 50, 80, 80)
}

// rekey may leave partitions without keys.
func (n *node) rekey(k string, v int64) string {
	return keys[hash(k, uint64(marksOf(v)), n.salt)%n.pick("keys", 1, 3, usualKeys, uint64(len(n.keys())))]
}

func (n *node) rekeyed(r rec) rec { r.key = n.rekey(r.key, r.value); return r }

func (n *node) shift(v int64) int64 {
	if n.has(shifts) {
		return n.span * (score(v) % 2)
	}
	return 0
}

func (n *node) spread(v int64) []int64 {
	return []int64{v, step(v)}[:min(2, hash("", uint64(marksOf(v)), n.salt)%4)]
}

// each is the model of an operator that makes at most one result of each record. For a table it
// does the same with the rows.
func each(f func(n *node, r rec) (rec, bool)) func(*batch) {
	return func(b *batch) {
		for i, p := range b.parents {
			for _, r := range b.records(i) {
				if r, ok := f(b.node, r); ok {
					b.send(r)
				}
			}
			if b.out.isTable() && p.out.isTable() {
				b.eachRow(f)
			}
		}
	}
}

var (
	same       = each(func(_ *node, r rec) (rec, bool) { return r, true })
	filter     = each(func(n *node, r rec) (rec, bool) { return r, n.keeps(r.key, r.value) })
	mapValues  = each(func(_ *node, r rec) (rec, bool) { return r.with(step(r.value)), true })
	mapWithKey = each(func(_ *node, r rec) (rec, bool) { return r.with(stepWithKey(r.key, r.value)), true })
	selectKey  = each(func(n *node, r rec) (rec, bool) { return n.rekeyed(r), true })

	branch = each(func(n *node, r rec) (rec, bool) {
		for _, other := range n.parents[0].children {
			if other.name == "Split.Branch" && other.keeps(r.key, r.value) {
				return r, other == n
			}
		}
		return r, n.name == "Split.Rest"
	})
)

func flatMap(b *batch) {
	for _, r := range b.records(0) {
		for _, v := range b.spread(r.value) {
			if b.has(rekeys) {
				b.send(b.rekeyed(r.with(v)))
			} else {
				b.send(r.with(v))
			}
		}
	}
}

// toEach judges the chosen topic as well.
func toEach(b *batch) {
	mapValues(b)
	b.check = func(seen []rec) error {
		if n := len(b.topics[b.via()]); n != len(seen) {
			return fmt.Errorf("%w: %s has %d of %d records", ErrMissing, b.via(), n, len(seen))
		}
		return nil
	}
}

// echo is set in the sum of a record that has gone round a loop.
const echo = 1 << 30

// cutTopic declares a topic that counts as a source: one with TimedBy, or one in a loop.
func (s site) cutTopic() stream {
	if s.uses("loop") {
		all := s.stream().Repartition(s.id).Merge(s.b.Stream(topic(s.via())))
		all.Filter(func(k string, v int64) bool { return v&echo == 0 && s.keeps(k, v) }).
			MapValues(func(v int64) int64 { return v | echo }).To(topic(s.via()))
		return all.MapValues(func(v int64) int64 { return v &^ echo })
	}
	parse := func(s string) (v, at int64) { fmt.Sscan(s, &v, &at); return v, at }
	timed := topology.NewTopic(s.via(), str, str).TimedBy(func(_, v string) time.Time {
		_, at := parse(v)
		return time.UnixMilli(at)
	})
	s.stream().MapRecordValues(func(r keyed) processor.FixedKeyRecord[string, string] {
		return r.WithValue(fmt.Sprint(r.Value, r.Time.UnixMilli()))
	}).To(timed)
	return s.b.Stream(timed).MapValues(func(s string) int64 { v, _ := parse(s); return v })
}

func readAgain(b *batch) {
	if same(b); b.uses("loop") {
		filter(b)
	}
}
