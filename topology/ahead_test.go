package topology_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// These tests have records that are ahead of stream time: after a pause, or behind a watermark.

// aheadKey returns a key of partition p of two.
func aheadKey(p int32) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint(i); graph.Partition([]byte(key), 2) == p {
			return key
		}
	}
}

// aheadRuns reads a history live, and then as a backlog at random speeds. Its times are in seconds.
func aheadRuns(t *testing.T, b *topology.Builder, history []rankEvent, check func(d *topologytest.Driver) string) {
	t.Helper()
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(25) {
		opts := []topologytest.Option{topologytest.Partitions(2)}
		if seed > 0 {
			opts = append(opts, topologytest.RandomSpeeds(seed))
		}
		d := topologytest.New(t, top, opts...)
		for _, e := range history {
			d.Input(rankIn).SendAt(d.At(time.Duration(e.at-1e6)*time.Second), e.key, e.value)
		}
		d.CatchUp()
		if problem := check(d); problem != "" {
			t.Fatalf("seed %d (0 is live): %s", seed, problem)
		}
	}
}

func aheadDiff(got, want any) string {
	if fmt.Sprint(got) == fmt.Sprint(want) {
		return ""
	}
	return fmt.Sprintf("got %v, want %v", got, want)
}

// aheadResults returns the sorted records of the topic out.
func aheadResults(d *topologytest.Driver) (all []string) {
	for _, r := range d.Output(rankTopic("out")).Take() {
		all = append(all, r.Key+":"+r.Value)
	}
	slices.Sort(all)
	return all
}

func aheadLists(s topology.Stream[string, int64], n int) {
	topology.Top(s.GroupByKey(), "top", store.TTL(time.Hour), n, rankSame).Lists().
		MapValues(func(list []int64) string { return fmt.Sprint(list) }).To(rankTopic("out"))
}

func TestExpiredValueOfATopGivesWay(t *testing.T) {
	slow, fast := aheadKey(0), aheadKey(1)
	for name, c := range map[string]struct {
		n       int
		history []rankEvent
		want    string
	}{
		"after a pause":            {1, []rankEvent{{slow, 100, 0}, {slow, 5, 36_000}}, "[5]"},
		"before it is deleted":     {1, []rankEvent{{slow, 100, 0}, {slow, 5, 3600}}, "[5]"},
		"not sooner":               {1, []rankEvent{{slow, 100, 0}, {slow, 5, 3599}}, "[100]"},
		"in place of a living one": {2, []rankEvent{{slow, 100, 0}, {slow, 1, 3000}, {slow, 5, 3600}}, "[5 1]"},
		"also if it comes later": {2, []rankEvent{{slow, 70, 0}, {slow, 80, 1}, {slow, 90, 2}, {slow, 60, 4000},
			{fast, 1, 7000}, {fast, 2, 7700}}, "[2 1]"},
	} {
		t.Run(name, func(t *testing.T) {
			b := topology.NewUnordered()
			aheadLists(b.Stream(rankIn).SelectKey(func(string, int64) string { return "lot" }), c.n)
			aheadRuns(t, b, c.history, func(d *topologytest.Driver) string {
				return aheadDiff(d.Output(rankTopic("out")).Map()["lot"], c.want)
			})
		})
	}
}

// With this TTL, values stay for up to 125 ms after they have expired.
func TestTopWithATTLEqualsALoop(t *testing.T) {
	for seed, n := range []int{1, 3, 16, 17, 40, 260} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			b := topology.NewUnordered()
			lists := topology.Top(b.Stream(rankIn).GroupByKey(), "top", store.TTL(time.Second), n, rankSame).Lists()
			rankWatch(lists, "lists")
			r, seen := newRankRun(t, rand.New(rand.NewPCG(uint64(seed), 8)), b), map[string]*rankSeen{}
			var kept []rankEvent
			for i := range int64(200 + 12*n) {
				if r.now += r.Int64N(2 + 1000/int64(n)); r.IntN(5*n+20) == 0 {
					r.now += 2000
				}
				e := rankEvent{"k", r.Int64N(1000)*10_000 + i, r.now}
				r.send(e)
				kept = slices.DeleteFunc(kept, func(x rankEvent) bool { return x.at+1000 <= r.now })
				var enters bool
				kept, enters = rankInto(kept, e, n, func(a, b rankEvent) int { return int(b.value - a.value) })
				if enters && r.IntN(1+n/8) == 0 { // a list is made anew only after a change
					r.Commit()
					r.same("list", r.read(seen, "lists").rows["k"], rankValues(kept))
					r.disturb(30)
				}
			}
		})
	}
}

func aheadIs(want int64) func(int64) bool { return func(v int64) bool { return v == want } }

func aheadSequence(p topology.Pattern[int64], key func(string, int64) string) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(rankIn).SelectKey(key).Sequence("pairs", p.Within(30*time.Second),
		func(_ string, m topology.Match[int64]) string {
			first, last := m.Times()
			return fmt.Sprint(first.Format("15:04:05+"), last.Sub(first))
		}).To(rankTopic("out"))
	return b
}

// The records of each key are in one partition and in order, so a backlog has the results of live.
func TestSequenceOnABacklogEqualsLive(t *testing.T) {
	a := topology.First("a", aheadIs(0))
	for name, p := range map[string]topology.Pattern[int64]{
		"then":      a.Then("b", aheadIs(1)),
		"next":      a.Next("b", aheadIs(1)).Then("c", aheadIs(2)),
		"overlap":   a.Then("b", aheadIs(1)).Overlap(),
		"not":       a.ThenNot("b", aheadIs(1)),
		"then, not": a.Then("b", aheadIs(1)).ThenNot("c", aheadIs(2)),
		"then, few": a.Then("b", aheadIs(1)).MaxPartial(2),
	} {
		t.Run(name, func(t *testing.T) {
			rnd, at := rand.New(rand.NewPCG(1, 2)), int64(0)
			var history []rankEvent
			for range 300 {
				at += 4 + rnd.Int64N(8)
				history = append(history, rankEvent{fmt.Sprint(rnd.IntN(4)), rnd.Int64N(3), at})
			}
			for key := range 4 {
				history = append(history, rankEvent{fmt.Sprint(key), 3, at + 100})
			}
			var live string
			aheadRuns(t, aheadSequence(p, func(k string, _ int64) string { return k }), history,
				func(d *topologytest.Driver) string {
					got := fmt.Sprint(aheadResults(d), len(d.Drops(processor.Overflow)) > 0)
					if live == "" && strings.Count(got, "+") > 3 {
						live = got
					}
					return aheadDiff(got, live)
				})
		})
	}
}

// The records of the fast partition are an hour later, and may come at any moment.
func TestRecordOfAnotherHourLeavesAPartialMatchAlone(t *testing.T) {
	slow, fast, a := aheadKey(0), aheadKey(1), topology.First("a", aheadIs(0))
	history := []rankEvent{{slow, 0, 0}, {slow, 1, 10}, {fast, 0, 3600}, {fast, 1, 3620}, {fast, 3, 9000}, {slow, 3, 9000}}
	for name, p := range map[string]topology.Pattern[int64]{
		"then": a.Then("b", aheadIs(1)), "next": a.Next("b", aheadIs(1)),
		"not": a.Then("b", aheadIs(1)).ThenNot("c", aheadIs(0)),
	} {
		t.Run(name, func(t *testing.T) {
			aheadRuns(t, aheadSequence(p, func(string, int64) string { return "k" }), history,
				func(d *topologytest.Driver) string {
					return aheadDiff(aheadResults(d), "[k:10:13:20+10s k:11:13:20+20s]")
				})
		})
	}
}

// A negative value is a row, and others are joined with it. The row expires at 3,600 s.
func TestRecordDoesNotFindARowThatHasExpiredAtItsTime(t *testing.T) {
	type (
		stream = topology.Stream[string, int64]
		table  = topology.Table[string, int64]
	)
	found := func(v int64, row *int64) string { return fmt.Sprint(v, "=", row != nil) }
	for name, join := range map[string]func(stream, table) topology.Stream[string, string]{
		"stored": func(s stream, rows table) topology.Stream[string, string] { return s.LeftJoinTable(rows, found) },
		"mapped": func(s stream, rows table) topology.Stream[string, string] {
			return s.LeftJoinTable(rows.MapValues(rankSame), found)
		},
		"waiting": func(s stream, rows table) topology.Stream[string, string] {
			return s.LeftJoinTableWithin("early", rows, time.Minute, found)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := topology.NewUnordered()
			all := b.Stream(rankIn).SelectKey(func(string, int64) string { return "k" }).Repartition("all")
			rows := all.FilterValues(func(v int64) bool { return v < 0 }).ToTable("rows", store.TTL(time.Hour))
			join(all.FilterValues(func(v int64) bool { return v >= 0 }), rows).
				FilterValues(func(v string) bool { return v[0] != '0' }).To(rankTopic("out"))
			k := aheadKey(0)
			aheadRuns(t, b, []rankEvent{{k, -1, 0}, {k, 1, 3599}, {k, 2, 3600}, {k, 3, 3601}, {k, 0, 9000}},
				func(d *topologytest.Driver) string {
					return aheadDiff(aheadResults(d), "[k:1=true k:2=false k:3=false]")
				})
		})
	}
}

var aheadSeen = store.NewMap("seen", serde.String(), serde.Int64(), serde.Int64(), store.TTL(time.Hour))

// aheadLen adds each value to a map, and sends its length.
type aheadLen struct{}

func (aheadLen) Process(ctx *processor.Context[string, string], r processor.Record[string, int64]) error {
	ctx.Store(aheadSeen).Put(r.Key, r.Value, 0)
	ctx.Forward(processor.Record[string, string]{Key: "len", Value: fmt.Sprint(ctx.Store(aheadSeen).Len(r.Key)),
		Time: r.Time})
	return nil
}

func TestFirstRecordAfterAPauseDoesNotCountWhatHasExpired(t *testing.T) {
	b := topology.NewUnordered()
	in := b.Stream(rankIn)
	in.Process("len", func() aheadLen { return aheadLen{} }, aheadSeen).To(rankTopic("out"))
	in.GroupByKey().CountDistinct("members", store.TTL(time.Hour), rankSame).Stream().
		Map(func(_ string, n int64) (string, string) { return "count", fmt.Sprint(n) }).To(rankTopic("out"))
	aheadRuns(t, b, []rankEvent{{"k", 1, 0}, {"k", 2, 36_000}}, func(d *topologytest.Driver) string {
		return aheadDiff(aheadResults(d), "[count:1 count:1 len:1 len:1]")
	})
}

// aheadSend sends values with their times in seconds, and commits.
func aheadSend(d *topologytest.Driver, history ...[2]int64) {
	for _, e := range history {
		d.Input(rankIn).SendAt(d.At(time.Duration(e[1]-1e6)*time.Second), "k", e[0])
	}
	d.Commit()
}

// aheadHold is a value that holds back the clocks behind aheadHeld for an hour.
const aheadHold = 9

// aheadHeld runs what declare adds to the records of rankIn.
func aheadHeld(t *testing.T, declare func(topology.Stream[string, int64])) *topologytest.Driver {
	t.Helper()
	b := topology.NewUnordered()
	in, none := b.Stream(rankIn), b.Table("none", rankTopic("none"), store.FiniteKeys(1))
	declare(in.FilterValues(func(v int64) bool { return v != aheadHold }).Merge(in.FilterValues(aheadIs(aheadHold)).
		LeftJoinTableWithin("held", none, time.Hour, func(v int64, _ *string) int64 { return v }).
		FilterValues(aheadIs(0))).WithValue(serde.Int64()))
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return topologytest.New(t, top, topologytest.ManualCommit())
}

// Each order is paid in time, but the payments are read later, as from a slow partition.
func TestFullKeySendsNoMatchThatALaterRecordForbids(t *testing.T) {
	unpaid := topology.First("order", aheadIs(0)).ThenNot("payment", aheadIs(1)).MaxPartial(2).Within(30 * time.Second)
	d := aheadHeld(t, func(in topology.Stream[string, int64]) {
		in.Sequence("unpaid", unpaid, func(string, topology.Match[int64]) string { return "unpaid" }).To(rankTopic("out"))
	})
	aheadSend(d, [][2]int64{{aheadHold, 0}, {0, 1}, {0, 41}, {0, 81}, {1, 5}, {1, 45}, {1, 85}, {aheadHold, 9000}}...)
	if problem := aheadDiff(fmt.Sprint(aheadResults(d), len(d.Drops(processor.Overflow))), "[] 1"); problem != "" {
		t.Error("matches and overflows:", problem)
	}
}

// A negative value is a row, which lives for 10 s. Each other value is a record with that time.
func TestWaitingRecordIsNotJoinedWithARowThatHasExpiredAtItsTime(t *testing.T) {
	steps := []struct {
		history [][2]int64
		want    string // all results so far
	}{
		{[][2]int64{{aheadHold, 0}, {-1, 0}, {100, 100}, {200, 200}, {12, 12}}, ""},
		{[][2]int64{{-2, 6}}, "k:12 -2"},
		{[][2]int64{{5, 5}}, "k:12 -2,k:5 -2"},
		{[][2]int64{{-3, 95}}, "k:100 -3,k:12 -2,k:5 -2"},
		{[][2]int64{{aheadHold, 9000}, {-4, 9000}}, "k:100 -3,k:12 -2,k:5 -2"},
	}
	for first := range 2 { // 1: the first update finds the records in memory
		d := aheadHeld(t, func(in topology.Stream[string, int64]) {
			rows := in.FilterValues(func(v int64) bool { return v < 0 }).ToTable("rows", store.TTL(10*time.Second))
			in.FilterValues(func(v int64) bool { return v > 0 }).
				JoinTableWithin("early", rows, time.Minute, func(v, row int64) string { return fmt.Sprint(v, row) }).
				To(rankTopic("out"))
		})
		var history [][2]int64
		for i, step := range steps {
			if history = append(history, step.history...); i < first {
				continue
			}
			aheadSend(d, history...)
			if problem := aheadDiff(strings.Join(aheadResults(d), ","), step.want); problem != "" {
				t.Fatalf("after %v: %s", history, problem)
			}
			history = nil
		}
		if left := loggedRows(d, "early"); left > 0 {
			t.Errorf("%d rows are left", left)
		}
	}
}
