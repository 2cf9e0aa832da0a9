package carried

import (
	"math"
	"testing"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

func pastWith(former meta.Meta, offsets ...meta.Meta) *Past {
	return new(New(Config{Sub: newSub(), Committed: known(offsets...), Former: former})).Past()
}

func TestThePartsOfAStoreComeFromItsInputsAndThenFromTheFormerOne(t *testing.T) {
	offset := func(retention int64) meta.Meta {
		return listing(retained(totalsPart, retention, -1), retained(namesPart, retention, -1))
	}
	p := pastWith(listing(retained(namesPart, 3, -1)), offset(1), offset(2))
	retentions := func(slot int) (all []int64) {
		for _, part := range p.Parts(slot) {
			all = append(all, part.Retention)
		}
		return all
	}
	equal(t, "names", retentions(names), []int64{1, 2, 3})
	equal(t, "totals, which users does not feed", retentions(totals), []int64{1})
	equal(t, "former part of names", p.Former(names), new(retained(namesPart, 3, -1)))
	equal(t, "former part of totals", p.Former(totals), nil)
	p.Follow(known(listing(), offset(4)))
	equal(t, "names after later commits", retentions(names), []int64{4, 3})
}

func TestAFormerRetentionCountsOnlyIfItWasLonger(t *testing.T) {
	for was, want := range map[int64]int64{119: 0, 120: 0, 121: 121} {
		equal(t, "retention", open(listing(retained(totalsPart, was, -1))).Past().LongerRetention(totals), want)
	}
}

func TestRetentionIsTheLongestAndTheFloorTheLatest(t *testing.T) {
	p := pastWith(listing(retained(namesPart, 1, 1)),
		listing(retained(namesPart, 300, 5)), listing(retained(namesPart, 200, 9)))
	for slot, want := range [][2]int64{totals: {0, -1}, names: {300, 9}} {
		retention, floor := p.Retention(slot)
		equal(t, "retention and floor", [2]int64{retention, floor}, want)
	}
}

func TestTheBookmarkIsThatOfTheLatestCommit(t *testing.T) {
	offset := func(clock, at, count int64) meta.Meta {
		m := listing(listed(namesPart, map[string]int64{":time": clock}))
		m.SetBookmark(namesPart, meta.Bookmark{At: at, Count: count})
		return m
	}
	for name, c := range map[string]struct {
		past      *Past
		at, count int64
	}{
		"nothing committed":        {open().Past(), -1, -1},
		"the first input is later": {open(offset(9, 3, 1), offset(8, 4, 2)).Past(), 3, 1},
		"further at the same time": {open(offset(9, 3, 1), offset(9, 3, 2)).Past(), 3, 2},
		"ended in a later commit":  {open(offset(8, 3, 1), offset(9, -1, -1)).Past(), -1, -1},
		"the former one is later":  {pastWith(offset(9, 5, 6), offset(8, 3, 1)), 5, 6},
		"the former one is stale":  {pastWith(offset(7, 5, 6), offset(8, 3, 1)), 3, 1},
	} {
		equal(t, name, c.past.Bookmark(names), meta.Bookmark{At: c.at, Count: c.count})
	}
}

func TestAClockMovesOnlyWithItsTopic(t *testing.T) {
	var former meta.Meta
	topic := graph.Topic{Name: "by-user", Repartition: true}
	former.SetClock(meta.InheritedClock("/alarm", topic), 7)
	moved := func(name string, topic graph.Topic) (n meta.Number) {
		n.Value, n.IsSet = pastWith(former).MovedClock(name, topic)
		return n
	}
	equal(t, "the clock", moved("/alarm", topic), meta.Some(7))
	equal(t, "another clock", moved("/other", topic), meta.Number{})
	equal(t, "another topic", moved("/alarm", graph.Topic{Name: "other"}), meta.Number{})
}

func TestClocksAreLostIfNoInputOfTheStoreListsIt(t *testing.T) {
	p := open(listing(), listing(listed(totalsPart, nil), listed(namesPart, nil))).Past()
	equal(t, "totals", p.HasLostClocks(totals), true)
	equal(t, "names", p.HasLostClocks(names), false)
}

func TestATaskPredatesWritesOnlyIfItHasRun(t *testing.T) {
	equal(t, "a new task", open().Past().PredatesWrites(), false)
	equal(t, "an offset without outputs", open(meta.Meta{Inputs: []uint32{1}}).Past().PredatesWrites(), true)
}

func TestStreamTimeAndWatermarkComeFromAnyKnownOffset(t *testing.T) {
	held := meta.Meta{PartitionTime: 90, Times: meta.Times{Stream: meta.Some(40)}}
	p := open().Past()
	check := func(when string, offsets []meta.Committed, streamTime, watermark int64) {
		t.Helper()
		p.Follow(offsets)
		equal(t, when, []int64{p.StreamTime(), p.Watermark()}, []int64{streamTime, watermark})
	}
	check("without offsets", nil, -1, math.MaxInt64)
	check("with an offset of another tool", []meta.Committed{{Next: 5}}, -1, math.MaxInt64)
	check("without a watermark", known(meta.Meta{PartitionTime: 30}, meta.Meta{PartitionTime: 20}), 30, math.MaxInt64)
	check("with a watermark", known(meta.Meta{PartitionTime: 30}, held), 40, 40)
}

func TestATaskWasHeldBackIfAnyClockWasBehindItsRecords(t *testing.T) {
	for name, c := range map[string]struct {
		offset meta.Meta
		want   bool
	}{
		"in step":           {meta.Meta{PartitionTime: 9, Parts: []meta.Part{listed(namesPart, nil)}}, false},
		"by stream time":    {meta.Meta{PartitionTime: 9, Times: meta.Times{Stream: meta.Some(8)}}, true},
		"by a pause":        {meta.Meta{Marks: &meta.Marks{Overtaken: meta.Some(3)}}, true},
		"by a store's time": {listing(listed(namesPart, map[string]int64{meta.ReceivedSuffix: 0})), true},
	} {
		equal(t, name, open(listing(), c.offset).Past().WasHeldBack(), c.want)
	}
}

func TestARestoreExpiresEntriesOnlyByCommittedTimes(t *testing.T) {
	offset := func(ofOperator, ofStore int64) meta.Meta {
		m := listing(listed(namesPart, map[string]int64{":time": ofOperator}))
		m.Marks = new(meta.Marks)
		m.Marks.Set(meta.ClockTime.Of("names"), ofStore)
		return m
	}
	type times struct {
		at, ofStore int64
		isKnown     bool
	}
	unknown, none := times{-1, -1, false}, listing()
	ofTool := pastWith(none)
	ofTool.Follow([]meta.Committed{{Next: 5}})
	for name, c := range map[string]struct {
		past                  *Past
		withOperator, without times
	}{
		"nothing committed": {pastWith(none), unknown, unknown},
		"of another tool":   {ofTool, unknown, unknown},
		"of Kafka Streams":  {pastWith(none, meta.Meta{Foreign: true, PartitionTime: 9}), unknown, unknown},
		"a new store":       {pastWith(none, meta.Meta{PartitionTime: 9}), times{-1, 9, false}, times{9, 9, true}},
		"two inputs":        {pastWith(none, offset(5, 8), offset(6, 7)), times{6, 8, true}, times{8, 8, true}},
		"a former input":    {pastWith(offset(5, 8)), times{5, 8, true}, times{-1, -1, true}},
		"a later first one": {pastWith(offset(1, 2), offset(6, 7)), times{6, 7, true}, times{7, 7, true}},
	} {
		for operator, want := range map[string]times{"names:time": c.withOperator, "": c.without} {
			var got times
			got.at, got.ofStore, got.isKnown = c.past.ExpiryTimes(names, operator)
			equal(t, name+", operator "+operator, got, want)
		}
	}
}

func TestClockInFindsOnlyTheClocksOfListedStores(t *testing.T) {
	m := listing(listed(totalsPart, map[string]int64{"": 3, "/time": 4}))
	for clock, want := range map[string]meta.Number{"totals": meta.Some(3), "totals/time": meta.Some(4),
		"totals:time": meta.Some(-1), "names": {Value: -1}, "free": {Value: -1}} {
		var got meta.Number
		got.Value, got.IsSet = ClockIn(newSub(), clock, &m)
		equal(t, clock, got, want)
	}
}
