//go:build scenarios

package sorting

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// treatments says what happens to each input, in alphabetical order. Topics in log order whose order
// does not matter are left out.
func treatments(g *graph.Graph) string {
	var all []string
	for _, in := range g.Inputs() {
		switch {
		case in.SortedBy != nil:
			all = append(all, fmt.Sprintf("%s by %s (%s)", in.Name, in.SortedBy.Name, in.OptOut()))
		case in.Disorder > 0:
			all = append(all, fmt.Sprintf("%s on its way (%s)", in.Name, in.OptOut()))
		case !in.Repartition && len(in.NeededBy) > 0 && in.Disorder == 0:
			all = append(all, in.Name+" watched")
		case in.Repartition && !in.IsSorted:
			all = append(all, in.Name+" in any order")
		}
	}
	slices.Sort(all)
	return strings.Join(all, "; ")
}

func TestWhatBuildSorts(t *testing.T) {
	const (
		byTopic  = "in by in-sorted (InLogOrder)"
		onItsWay = "in on its way (InLogOrder)"
	)
	hourly, ttl := window.Tumbling(time.Hour), store.TTL(time.Hour)
	untimed := topology.JSONTopic[amount]("in")
	byKey := func(b *builder, opts ...topology.GroupOption) topology.Grouped[string, amount] {
		return b.Stream(in).GroupByKey(opts...)
	}
	regrouped := func(b *builder, opts ...topology.GroupOption) topology.Grouped[string, amount] {
		return b.Stream(in).GroupBy(byID, opts...)
	}
	groupedRows := func(b *builder) topology.GroupedTable[string, int] {
		return b.Table("t", rows, few).GroupBy(func(string, amount) (string, int) { return "all", 1 })
	}
	joinedRows := func(b *builder) topology.Table[string, amount] {
		return b.Table("left", in, few).Join(b.Table("right", rows, few), func(x, _ amount) amount { return x })
	}
	score := func(n int) int { return n }
	for _, c := range []struct {
		name    string
		declare func(b *builder)
		want    string
	}{
		{"no state", func(b *builder) { send(b.Stream(in).SelectKey(byID).Repartition("r")) }, ""},
		{"processor", func(b *builder) { silences(b.Stream(in), time.Minute) }, byTopic},
		{"Deduplicate", func(b *builder) { b.Stream(in).Deduplicate("seen", time.Hour, byID) }, byTopic},
		{"ToTable", func(b *builder) { b.Stream(in).ToTable("t", few) }, byTopic},
		{"ToTable by another key", func(b *builder) { b.Stream(in).SelectKey(byID).ToTable("t", few) }, onItsWay},
		{"untimed", func(b *builder) { b.Stream(untimed).ToTable("t", few) }, "in watched"},
		{"TimedByTimestamp", func(b *builder) { b.Stream(untimed.TimedByTimestamp()).ToTable("t", few) }, byTopic},
		{"InLogOrder", func(b *builder) { b.Stream(in.InLogOrder()).ToTable("t", few) }, "in watched"},
		{"Repartitioned", func(b *builder) { b.Stream(in.Repartitioned()).ToTable("t", few) }, onItsWay},
		{"pattern", func(b *builder) { b.StreamMatching(in, "in-.*", 2).ToTable("t", few) }, byTopic},
		{"name taken", func(b *builder) {
			b.Stream(in).ToTable("t", few).Stream().SelectKey(byID).Repartition("in-sorted")
		}, "in by in-sorted-2 (InLogOrder)"},

		{"Reduce", func(b *builder) { byKey(b).Reduce("r", few, last) }, "in by in-sorted (AnyOrder)"},
		{"Reduce in windows", func(b *builder) { regrouped(b).Windowed(hourly).Reduce("r", last) }, "in on its way (AnyOrder)"},
		{"AnyOrder", func(b *builder) { regrouped(b, topology.AnyOrder()).Reduce("r", few, sum) }, "r in any order"},
		{"HotKeys", func(b *builder) { regrouped(b, topology.HotKeys()).Reduce("r", few, sum) }, "r in any order"},
		{"AnyOrder with a TTL", func(b *builder) { regrouped(b, topology.AnyOrder()).Reduce("r", ttl, sum) }, onItsWay},
		{"Count", func(b *builder) { regrouped(b).Count("n", few) }, "n in any order"},
		{"Count in windows", func(b *builder) { regrouped(b).Windowed(hourly).Count("n").Final() }, "n in any order"},
		{"Count with a TTL", func(b *builder) { byKey(b).Count("n", ttl) }, byTopic},
		{"Count without grace", func(b *builder) { regrouped(b).Windowed(hourly.Grace(0)).Count("n") }, onItsWay},
		{"Count of cut sessions", func(b *builder) {
			byKey(b).Sessions(window.Sessions(time.Minute).MaxLength(time.Hour)).Count("n")
		}, byTopic},
		{"Count of a count's updates", func(b *builder) {
			eachUpdate(regrouped(b).Count("n", few)).GroupByKey().Windowed(hourly).Count("hours")
		}, onItsWay},
		{"Count beside a need", func(b *builder) {
			regrouped(b).Count("n", few)
			b.Stream(in).SelectKey(byID).ToTable("t", few)
		}, onItsWay + "; n in any order"},
		{"Count beside an output", func(b *builder) {
			s := b.Stream(in).SelectKey(byID).Repartition("r")
			s.GroupByKey().Count("n", few)
			send(s)
		}, ""},

		{"InOrder", func(b *builder) { b.Stream(in).InOrder("o", time.Minute).ToTable("t", few) }, ""},
		{"InOrder below the delay", func(b *builder) { b.Stream(in).InOrder("o", time.Second).ToTable("t", few) }, byTopic},
		{"InOrder behind a join of streams", func(b *builder) {
			pairs := b.Stream(in).Join("j", b.Stream(rows), window.Within(time.Minute), withRow)
			pairs.InOrder("o", time.Minute).ToTable("t", few)
		}, byTopic + "; rows by rows-sorted (InLogOrder)"},
		{"InOrder before a TTL", func(b *builder) { b.Stream(in).InOrder("o", time.Minute).ToTable("t", ttl) }, byTopic},

		{"table", func(b *builder) { b.Table("t", rows, few).Store() }, ""},
		{"Min of a table", func(b *builder) { groupedRows(b).Min("n", few, score) }, ""},
		{"Count of a minimum's updates", func(b *builder) {
			eachUpdate(groupedRows(b).Min("n", few, score)).GroupByKey().Count("updates", few)
		}, "rows by rows-sorted (InLogOrder)"},
		{"Count of a table's sum's updates", func(b *builder) {
			add, remove := func(x, y int) int { return x + y }, func(x, y int) int { return x - y }
			eachUpdate(groupedRows(b).Reduce("n", few, add, remove)).GroupByKey().Count("updates", few)
		}, "rows by rows-sorted (InLogOrder)"},
		{"join of tables", func(b *builder) { joinedRows(b).Stored("j") }, ""},
		{"Count of a join's updates", func(b *builder) { joinedRows(b).Stream().GroupByKey().Count("updates", few) },
			"in by in-sorted (InLogOrder); rows by rows-sorted (InLogOrder)"},
		{"table with a TTL", func(b *builder) { b.Table("t", rows, ttl) }, "rows by rows-sorted (InLogOrder)"},
		{"JoinTable", func(b *builder) { b.Stream(in).JoinTable(b.Table("t", rows, few), withRow) },
			byTopic + "; rows by rows-sorted (InLogOrder)"},
		{"SourceIsChangelog", func(b *builder) {
			b.Stream(in).JoinTable(b.Table("t", rows, few, topology.SourceIsChangelog()), withRow)
		}, byTopic + "; rows watched"},
		{"JoinAsOf", func(b *builder) { b.Stream(in).JoinAsOf(b.VersionedTable("t", rows, few, time.Hour), withRow) },
			"rows by rows-sorted (InLogOrder)"},
		{"WaitFor", func(b *builder) {
			b.Stream(in).JoinAsOf(b.VersionedTable("t", rows, few, time.Hour), withRow, topology.WaitFor("w", time.Minute))
		}, ""},
	} {
		if got := treatments(graph.GraphOf(build(t, c.declare))); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestOtherBuildersSortNothing(t *testing.T) {
	for want, b := range map[string]*builder{"": topology.NewUnordered(), "in watched": topology.NewStrict(0)} {
		b.Stream(in).ToTable("t", few)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		if got := treatments(graph.GraphOf(top)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRefusedBuildCanBeRepeated(t *testing.T) {
	b := topology.New()
	b.Stream(in).JoinTable(b.Table("t", topology.JSONTopic[amount]("untimed"), few), withRow)
	_, first := b.Build()
	_, second := b.Build()
	if first == nil || second == nil || first.Error() != second.Error() {
		t.Errorf("Build has returned %v, and then %v; want the same refusal", first, second)
	}
}

// eachUpdate is Table.Stream for an aggregation that is meant to count each update.
func eachUpdate[V any](t topology.Table[string, V]) topology.Stream[string, V] {
	return t.Changes(func(_ string, c topology.Change[V]) *V { return c.New }).
		FilterValues(func(v *V) bool { return v != nil }).MapValues(func(v *V) V { return *v })
}
