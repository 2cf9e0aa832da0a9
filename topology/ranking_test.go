package topology_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func rankSame(v int64) int64 { return v }

// An expired row is deleted up to an eighth of the TTL later. Its member may come again before.
func TestMemberThatComesAgainJustAfterItsTTLCountsOnce(t *testing.T) {
	b := topology.NewUnordered()
	ttl := store.TTL(8 * time.Second)
	rankWatch(b.Stream(rankIn).GroupByKey().CountDistinct("count", ttl, rankSame), "counts")
	r, seen := newRankRun(t, nil, b), map[string]*rankSeen{}
	for _, step := range []struct {
		rankEvent
		want string
	}{
		{rankEvent{"a", 1, 0}, "map[a:1]"},
		{rankEvent{"b", 1, 8100}, "map[a:1 b:1]"},
		{rankEvent{"a", 1, 8200}, "map[a:1 b:1]"},
		{rankEvent{"a", 2, 12_000}, "map[a:2 b:1]"},
		{rankEvent{"a", 3, 100}, "map[a:2 b:1]"}, // has expired
		{rankEvent{"c", 1, 18_000}, "map[a:1 c:1]"},
		{rankEvent{"c", 1, 22_000}, "map[c:1]"},
	} {
		r.send(step.rankEvent)
		r.Restart()
		r.same("counts", r.read(seen, "counts").rows, step.want)
	}
	r.same("expired", len(r.Drops(processor.Expired)), 1)
}

func TestScoreLeavesAMaximumAfterItsTTL(t *testing.T) {
	b := topology.NewUnordered()
	groups := b.Table("rows", rankIn, store.FiniteKeys(20)).GroupBy(func(k string, v int64) (string, int64) { return k[:1], v })
	rankWatch(groups.Max("max", store.TTL(8*time.Second), rankSame), "max")
	r, seen := newRankRun(t, nil, b), map[string]*rankSeen{}
	for _, step := range []struct {
		rankEvent
		want    string
		updates int
	}{
		{rankEvent{"a1", 9, 0}, "map[a:9]", 1},
		{rankEvent{"a2", 5, 5000}, "map[a:9]", 1},
		{rankEvent{"a3", 1, 8100}, "map[a:9]", 1},
		{rankEvent{"a1", 9, 8200}, "map[a:9]", 1}, // the same again, after its TTL
		{rankEvent{"a2", 6, 12_000}, "map[a:9]", 1},
		{rankEvent{"b1", 2, 18_000}, "map[a:6 b:2]", 3},
		{rankEvent{"b1", 2, 22_000}, "map[b:2]", 3},
	} {
		r.send(step.rankEvent)
		r.Restart()
		r.same("maxima", r.read(seen, "max").rows, step.want)
		r.same("updates", seen["max"].updates, step.updates)
	}
}

// Behind a repartition topic, and with windows that a watermark keeps open.
func TestRankingsDoNotDependOnTheSpeedsOfPartitions(t *testing.T) {
	var first string
	for seed := range uint64(12) {
		b := topology.NewUnordered()
		in := b.Stream(rankIn).GroupBy(func(_ string, v int64) string { return fmt.Sprint("g", v%2) }, topology.Shared("groups")).
			Windowed(window.Hopping(40*time.Millisecond, 20*time.Millisecond))
		rankFinal(topology.WindowTop(in, "top", 3, rankScore).Final(), "top")
		rankFinal(topology.WindowLast(in, "last", 3).Final(), "last")
		counts := in.CountDistinct("count", rankSame).Final()
		rankFinal(counts, "count")
		rankFinal(topology.WindowTop(counts.Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n }),
			"most", 1, rankSame).Final(), "most")
		r := newRankRun(t, rand.New(rand.NewPCG(1, 6)), b, topologytest.Partitions(3), topologytest.RandomSpeeds(seed))
		for i := range int64(400) {
			r.send(rankEvent{fmt.Sprint("k", r.IntN(9)), r.Int64N(100), i / 10 * 10})
		}
		for i := range int64(18) {
			r.send(rankEvent{fmt.Sprint("k", i/2), i % 2, 10_000})
		}
		r.CatchUp()
		got := ""
		for name, results := range []int{42, 42, 42, 21} {
			rows := r.read(map[string]*rankSeen{}, []string{"top", "last", "count", "most"}[name]).rows
			r.same("results", len(rows), results)
			got += fmt.Sprint(rows)
		}
		if r.same("late", len(r.Drops(processor.Late, processor.Expired)), 0); seed == 0 {
			first = got
		}
		r.same(fmt.Sprint("seed ", seed), got, first)
	}
}

func TestHotKeysLeaveRankingsAsTheyAreWithFewerRecords(t *testing.T) {
	for seed := range uint64(4) {
		var lists [2]map[string]string
		var sent [2]int
		for i, opts := range [][]topology.GroupOption{nil, {topology.HotKeys()}} {
			b := topology.NewUnordered()
			in := b.Stream(rankIn).GroupBy(func(k string, _ int64) string { return k }, opts...)
			rankWatch(topology.Top(in, "top", store.FiniteKeys(3), 1+int(seed), rankScore).Lists(), "lists")
			r := newRankRun(t, rand.New(rand.NewPCG(seed, 8)), b)
			seen := map[string]*rankSeen{}
			lists[i] = map[string]string{}
			for step := range 400 {
				if r.send(r.event(2, 30)); r.disturb(100) {
					lists[i][fmt.Sprint(step)] = fmt.Sprint(r.read(seen, "lists").rows)
				}
			}
			r.Commit()
			lists[i]["end"] = fmt.Sprint(r.read(seen, "lists").rows, len(r.Drops(processor.Skipped)))
			sent[i] = len(r.Records(topologytest.Application + "-top-repartition"))
		}
		if fmt.Sprint(lists[0]) != fmt.Sprint(lists[1]) || sent[1] > sent[0]*3/4 {
			t.Errorf("seed %d: %d records give\n%v\nand with HotKeys %d give\n%v", seed, sent[0], lists[0], sent[1], lists[1])
		}
	}
}

// rankPicky writes 0 as null, and fails for 13.
type rankPicky struct{ serde.Serde[int64] }

func (s rankPicky) Encode(dst []byte, v int64) ([]byte, error) {
	switch v {
	case 0:
		return nil, nil
	case 13:
		return dst, errors.New("unlucky")
	}
	return s.Serde.Encode(dst, v)
}

func TestRecordsThatCannotBeStoredChangeNoRankingAndNoCount(t *testing.T) {
	b := topology.NewUnordered()
	in, keys := b.Stream(rankIn).WithValue(rankPicky{serde.Int64()}).GroupByKey(), store.FiniteKeys(10)
	rankWatch(topology.Top(in, "top", keys, 5, rankSame).Lists(), "top")
	rankWatch(in.CountDistinct("count", keys, rankSame), "count")
	rankWatch(in.AggregateDistinct("tally", serde.JSON[rankTally](), keys,
		func(_ string, v int64, a rankTally, sets topology.Sets[int64]) rankTally {
			a.All += sets.Add(0, 7) + sets.Add(int(v), v)
			return a
		}), "tally")
	r, seen := newRankRun(t, nil, b), map[string]*rankSeen{}
	r.Input(rankIn).SendBytes(nil, make([]byte, 8))
	for _, e := range []rankEvent{{"", 13, 0}, {"", 64, 0}, {"", 0, 0}, {strings.Repeat("k", 63_999), 1, 0}, {"", 1, 0}} {
		r.send(e)
	}
	r.Restart()
	r.same("top", r.read(seen, "top").rows, "map[:[64 1]]")
	r.same("count", r.read(seen, "count").rows, "map[:2]")
	r.same("tally", r.read(seen, "tally").rows, "map[:{0 2 0}]")
	drops := map[string]int{}
	for _, d := range r.Drops() {
		drops[d.Node+" "+string(d.Reason)]++
	}
	r.same("drops", drops, "map[count null_key:1 count skipped:2 tally null_key:1 tally skipped:3 "+
		"top null_key:1 top null_value:1 top skipped:2]")
}

func TestBuildRejectsImpossibleRankingsAndDistinctCounts(t *testing.T) {
	type grouped = topology.Grouped[string, int64]
	keys := store.FiniteKeys(1)
	for want, declare := range map[string]func(grouped){
		"from 1 to 65,536":   func(g grouped) { topology.Last(g, "x", keys, 0) },
		"has no bound":       func(g grouped) { g.CountDistinct("x", store.Bound{}, rankSame) },
		"function is nil":    func(g grouped) { g.CountDistinct[int64]("x", keys, nil) },
		"use window.Hopping": func(g grouped) { topology.WindowLast(g.Windowed(window.Sliding(time.Second)), "x", 1) },
		"for its members":    func(g grouped) { g.CountDistinct("x", keys, func(v int64) uint64 { return 0 }) },
		"type []int64":       func(g grouped) { topology.Last(g, "x", keys, 1).Lists().Store() },
		"when better ones have expired": func(g grouped) {
			hot := g.Count("n", keys).Stream().GroupBy(func(k string, _ int64) string { return k }, topology.HotKeys())
			topology.Top(hot, "x", store.TTL(time.Hour), 1, rankSame)
		},
		"two stores have this name": func(g grouped) {
			g.Count("x-index", keys)
			topology.Last(g, "x", keys, 1)
		},
	} {
		b := topology.NewUnordered()
		declare(b.Stream(rankIn).GroupByKey())
		if _, err := b.Build(); err == nil || strings.Count(err.Error(), want) != 1 {
			t.Errorf("Build returned %v, want %q once", err, want)
		}
	}
}

func TestRenamedRankingKeepsAllItsStores(t *testing.T) {
	declare := func(name string, opts ...topology.StateOption) *topology.Builder {
		b := topology.NewUnordered()
		in := b.Stream(rankIn).GroupByKey()
		rankWatch(topology.Top(in, name, store.FiniteKeys(1), 2, rankSame, opts...).Lists(), "lists")
		return b
	}
	r := newRankRun(t, nil, declare("best"))
	r.send(rankEvent{"a", 5, 0})
	r.send(rankEvent{"a", 3, 0})
	r.Commit()
	b := declare("top", store.Renamed("best"))
	b.Default(serde.JSON[[]int64]())
	top, err := b.Build()
	if err == nil {
		err = r.Upgrade(top)
	}
	r.same("error", err, nil)
	r.send(rankEvent{"a", 4, 0})
	r.Commit()
	r.same("lists", r.read(map[string]*rankSeen{}, "lists").rows, "map[a:[5 4]]")
}
