package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// loggedRows returns the number of rows that the changelog of a store leaves.
func loggedRows(d *topologytest.Driver, name string) int {
	rows := map[string]bool{}
	for _, r := range d.Changelog(name) {
		if rows[string(r.Key)] = true; r.Value == nil {
			delete(rows, string(r.Key))
		}
	}
	return len(rows)
}

func (r *rankRun) deleteRow(key string, at int64) {
	r.Input(rankIn).SendNullAt(r.At(time.Duration(at)*time.Millisecond), key)
}

func TestUpdateOfARankedRowWritesLittleHoweverManyRowsThereAre(t *testing.T) {
	b := topology.NewUnordered()
	many := store.FiniteKeys(5000)
	rankWatch(topology.TableTop(groupedRows(b, many), "top", many, 3, rankSame).Slots(), "slots")
	r, seen := newRankRun(t, nil, b), map[string]*rankSeen{}
	for i := range int64(2000) {
		r.send(rankEvent{fmt.Sprint(i), 2 * i, 0})
	}
	for _, step := range []struct {
		rankEvent
		slots int
		want  string
	}{
		{rankEvent{"7", 100, 0}, 0, "3998 3996 3994"},
		{rankEvent{"1999", 5000, 0}, 1, "5000 3996 3994"},
		{rankEvent{"1998", 0, 0}, 2, "5000 3994 3992"},
		{rankEvent{"7", 6000, 0}, 3, "6000 5000 3994"},
	} {
		r.Restart()
		updates, written := r.read(seen, "slots").updates, len(r.Changelog("top-index"))
		r.send(step.rankEvent)
		r.Commit()
		got := r.read(seen, "slots")
		r.same("slots", got.rows["{g0 0}"]+" "+got.rows["{g0 1}"]+" "+got.rows["{g0 2}"], step.want)
		r.same("updates", got.updates-updates, step.slots)
		r.same("rows of the index", len(r.Changelog("top-index"))-written, 3)
	}
	for i := range 2000 {
		r.deleteRow(fmt.Sprint(i), 0)
	}
	r.Commit()
	r.same("rows that are left", loggedRows(r.Driver, "top-index")+loggedRows(r.Driver, "top"), 0)
}

func TestRankedRowsMayHaveEmptyAndLongKeys(t *testing.T) {
	in, b := rankTopic("in"), topology.NewUnordered()
	b.Default(serde.JSON[[]string]())
	groups := b.Table("rows", in, store.FiniteKeys(10)).GroupBy(func(_, v string) (string, string) { return "", v })
	length := func(v string) int { return len(v) / 2 }
	rankWatch(topology.TableTop(groups, "top", store.FiniteKeys(10), 9, length).Lists(), "lists")
	rankWatch(groups.CountDistinct("count", store.FiniteKeys(10), func(v string) string { return v }), "counts")
	r, seen, long := newRankRun(t, nil, b), map[string]*rankSeen{}, strings.Repeat("\x00", 40_000)
	for _, row := range [][2]string{{"a\x00", "c"}, {"", ""}, {"a", "b"}, {long, "lost"}, {"a\x01", "d"}} {
		r.Input(in).Send(row[0], row[1])
	}
	r.Input(in).SendNull(long)
	r.Commit()
	r.same("lists", r.read(seen, "lists").rows, "map[:[ b c d]]")
	r.same("counts", r.read(seen, "counts").rows, "map[:4]")
	r.same("failed records", len(r.Drops(processor.Skipped)), 2)
}

func TestRegroupedResultsCanBeRankedAsATable(t *testing.T) {
	b := topology.NewUnordered()
	groups := b.Stream(rankIn).GroupByKey().Windowed(window.Tumbling(time.Second)).Count("counts").Final().
		Regroup(func(k window.Key[string], n int64) (string, int64) { return k.Key[:1], n }).
		Reduce("sums", func(sum, n int64) int64 { return sum + n }).
		Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n })
	rankFinal(topology.WindowTableTop(groups, "top", 2, rankSame).Final(), "top")
	r := newRankRun(t, nil, b, topologytest.StartAt(time.UnixMilli(1e6)))
	for _, key := range strings.Fields("a1 a2 a2 b1 c1 c2") {
		r.send(rankEvent{key, 0, 10})
	}
	r.send(rankEvent{"a1", 0, 1000})
	r.send(rankEvent{"a1", 0, 2000})
	r.Commit()
	r.same("top", r.read(map[string]*rankSeen{}, "top").rows, "map[all 0:[3 2]]")
}

func TestBuildRejectsImpossibleRankingsOfTables(t *testing.T) {
	few := store.FiniteKeys(10)
	regroup := func(t topology.WindowTable[string, int64]) topology.GroupedWindowTable[string, int64] {
		return t.Regroup(func(k window.Key[string], n int64) (string, int64) { return k.Key, n })
	}
	for want, declare := range map[string]func(b *topology.Builder){
		"from 1 to 65,536": func(b *topology.Builder) { topology.TableTop(groupedRows(b, few), "x", few, 0, rankSame) },
		"has no bound":     func(b *topology.Builder) { groupedRows(b, few).CountDistinct("x", store.Bound{}, rankSame) },
		"is nil":           func(b *topology.Builder) { groupedRows(b, few).CountDistinct[int64]("x", few, nil) },
		"no serde is known": func(b *topology.Builder) {
			groups := b.Table("rows", rankIn, few).GroupBy(func(k string, _ int64) (string, rankTally) { return k, rankTally{} })
			topology.TableTop(groups, "x", few, 1, func(a rankTally) int64 { return a.All })
		},
		"windows that all keys share": func(b *topology.Builder) {
			topology.WindowTableTop(regroup(b.Stream(rankIn).GroupByKey().Sessions(window.Sessions(time.Hour)).Count("n")),
				"x", 1, rankSame).Final()
		},
	} {
		b := topology.NewUnordered()
		declare(b)
		if _, err := b.Build(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestRankingOfTheUpdatesOfATableGetsANotice(t *testing.T) {
	type stream = topology.Stream[string, int64]
	few, hours := store.FiniteKeys(10), window.Tumbling(time.Hour)
	counts := func(s stream) topology.Table[string, int64] { return s.GroupByKey().Count("n", few) }
	hourly := func(s stream) topology.WindowTable[string, int64] { return s.GroupByKey().Windowed(hours).Count("n") }
	all := func(s stream) topology.Grouped[string, int64] {
		return s.GroupBy(func(string, int64) string { return "all" })
	}
	plain := func(s topology.WindowStream[string, int64]) topology.Grouped[string, int64] {
		return all(s.ByKey(func(_ window.Key[string], n int64) int64 { return n }))
	}
	top := func(g topology.Grouped[string, int64]) { topology.Top(g, "x", few, 3, rankSame) }
	for i, c := range []struct {
		declare func(stream)
		want    string
	}{
		{func(s stream) { top(all(counts(s).Stream())) }, "topology.TableTop"},
		{func(s stream) { top(all(s.Merge(counts(s).OnCommit().Stream().Repartition("again")))) }, "topology.TableTop"},
		{func(s stream) { counts(s).Stream().GroupByKey().CountDistinct("x", few, rankSame) }, "GroupedTable.CountDistinct"},
		{func(s stream) { topology.WindowTop(plain(hourly(s).Stream()).Windowed(hours), "x", 3, rankSame) }, "WindowTableTop"},
		{func(s stream) { plain(hourly(s).Stream()).Windowed(hours).CountDistinct("x", rankSame) }, "GroupedWindowTable"},
		{func(s stream) { top(all(s)) }, ""},
		{func(s stream) { top(plain(hourly(s).Final())) }, ""},
		{func(s stream) { top(plain(hourly(s).Suppress("held", topology.UntilWindowCloses()).Stream())) }, ""},
		{func(s stream) { top(all(s.JoinTable(counts(s), func(_, n int64) int64 { return n }))) }, ""},
		{func(s stream) { top(all(counts(s).Changes(func(string, topology.Change[int64]) int64 { return 1 }))) }, ""},
		{func(s stream) { topology.Last(counts(s).Stream().GroupByKey(), "x", few, 3) }, ""}, // the latest updates
	} {
		b := topology.NewUnordered()
		c.declare(b.Stream(rankIn))
		built, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		switch got := graph.GraphOf(built).Notices; {
		case c.want == "" && len(got) == 0:
		case c.want == "" || len(got) != 1 || got[0].Node != "x" || !strings.Contains(got[0].Remedy, c.want):
			t.Errorf("case %d: got %v, want %q", i, got, c.want)
		}
	}
}
