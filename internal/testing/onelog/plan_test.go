//go:build scenarios

package onelog

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

func TestPlanSaysWhereOrderEnds(t *testing.T) {
	fold := func(s stream) { s.GroupByKey().Reduce("folded", few, mix) }
	hotCounts := func(b *topology.Builder) topology.WindowTable[string, int64] {
		return b.Stream(in).GroupBy(byID, topology.HotKeys()).Windowed(window.Tumbling(minute).Grace(minute)).Count("n")
	}
	for name, c := range map[string]struct {
		declare job
		want    []string // a part of each line
	}{
		"no topic":  {func(b *topology.Builder) { fold(b.Stream(in)) }, nil},
		"no state":  {passedOrders, nil},
		"unordered": {func(b *topology.Builder) { fold(rekeyed(b)) }, []string{"Records can reach folded out of order"}},
		"join":      {ordered(pricedOrders), nil},
		"timers":    {ordered(shapes["timers"]), nil},
		"ttl":       {ordered(shapes["ttl"]), nil},
		"held": {ordered(func(b *topology.Builder) { fold(unpaidByTimer(rekeyed(b), minute, processor.StreamTime)) }),
			[]string{"cover folded: timing decides when the held results of watch ("}},
		"window": {ordered(func(b *topology.Builder) {
			endCounts(unpaidByTimer(rekeyed(b), minute, processor.StreamTime), hour)
		}), nil},
		"OnCommit": {ordered(func(b *topology.Builder) { table(b).OnCommit().To(other) }),
			[]string{"Commits decide which updates"}},
		"distinct with a TTL": {ordered(func(b *topology.Builder) {
			kinds := b.Stream(in).GroupByKey().CountDistinct("kinds", store.TTL(hour), func(e event) string { return e.Kind })
			kinds.GroupBy(func(_ string, n int64) (string, int64) { return text(n), n }).Count("keys", few)
		}), []string{"cover keys: timing decides when the held results of kinds ("}},
		"throttled rows": {ordered(func(b *topology.Builder) {
			numbers(b.Stream(in).JoinTable(table(b).Throttle("slow", second), mix, topology.Named("rate")))
		}), []string{"cover rate: timing decides which rows the join finds, because slow ("}},
		"MapRecord": {ordered(func(b *topology.Builder) {
			same := func(r processor.Record[string, event]) processor.Record[string, event] { return r }
			endCounts(b.Stream(in).MapRecord(same), hour)
		}), []string{"gives records earlier times"}},
		"MapRecord before a TTL": {ordered(func(b *topology.Builder) {
			same := func(r processor.Record[string, event]) processor.Record[string, event] { return r }
			b.Stream(in).MapRecord(same).GroupByKey().Count("n", store.TTL(hour))
		}), []string{"when timers fire and entries expire; prefer TimedBy."}},
		"updates with HotKeys": {ordered(func(b *topology.Builder) { hotCounts(b).Stream() }),
			[]string{"cover n: commits decide what HotKeys combines"}},
		"final results with HotKeys": {ordered(func(b *topology.Builder) { finals(hotCounts(b)) }), nil},
		"MaxLength": {ordered(func(b *topology.Builder) {
			unpaidByTimer(rekeyed(b), minute, processor.StreamTime).GroupByKey().
				Sessions(window.Sessions(minute).Grace(minute).MaxLength(hour)).Count("visits")
		}), []string{"where MaxLength cuts a session"}},
		"long history": {ordered(func(b *topology.Builder) {
			numbers(b.Stream(in).InOrder("sorted", minute).JoinAsOf(history(b), rowOf))
		}), nil},
		"short history": {ordered(func(b *topology.Builder) {
			numbers(b.Stream(in).InOrder("sorted", hour).JoinAsOf(history(b), rowOf))
		}), []string{"give the VersionedTable a longer one."}},
		"SkipUnchanged": {ordered(func(b *topology.Builder) { table(b).SkipUnchanged().Stream() }), nil},
		"SkipUnchanged after Throttle": {ordered(func(b *topology.Builder) {
			table(b).Throttle("slow", second).SkipUnchanged().Stream()
		}), []string{"accept a repeated row."}},
		"cycle": {ordered(func(b *topology.Builder) {
			all := b.Stream(in)
			fold(all.SelectKey(byRef).Repartition("back").Merge(all.FilterValues(is("paid"))))
		}), []string{`is read as records arrive; write Repartition("name"), without a change of key, between the filter at`}},
		"InOrder after a join": {ordered(func(b *topology.Builder) {
			numbers(b.Stream(in).JoinTable(table(b), mix).InOrder("sorted", second))
		}), nil},
		"JoinForeign": {ordered(func(b *topology.Builder) {
			ref := func(_ string, e event) (string, bool) { return e.Ref, true }
			table(b).JoinForeign("fk", b.Table("other", other, few), ref, rowOf).Stored("j")
		}), []string{"use functions that give"}},
		"user's topic": {ordered(func(b *topology.Builder) {
			b.Stream(in).To(other)
			fold(b.Stream(other))
		}), []string{"cover folded: records lose their order in topic other (plan_test.go:"}},
		"global": {ordered(func(b *topology.Builder) {
			ref := func(_ string, e event) (string, bool) { return e.Ref, true }
			numbers(b.Stream(in).JoinGlobal(b.GlobalTable("g", rows, few), ref, mix, topology.Named("rate")))
		}), []string{"cover rate: a global table"}},
		"calls": {ordered(func(b *topology.Builder) {
			ask := func(_ context.Context, _ string, e event) (event, error) { return e, nil }
			numbers(b.Stream(in).LookUpAsync("ask", topology.Calls{AtOnce: 1, Timeout: second}, ask))
		}), []string{"cover ask: the calls of ask"}},
		"untimed table": {ordered(func(b *topology.Builder) {
			numbers(rekeyed(b).JoinTable(b.Table("t", topology.JSONTopic[event]("rows").LoadFirst(), few), mix))
		}), []string{"rows has at the first start is loaded first, because of LoadFirst"}},
	} {
		inWorld(t, 1, func(w *world) {
			lines := slices.DeleteFunc(strings.Split(w.verb(0, c.declare, "plan"), "\n"), func(line string) bool {
				return !strings.HasPrefix(line, "Order: ")
			})
			if !slices.EqualFunc(lines, c.want, strings.Contains) {
				w.T.Errorf("%s: got %q", name, lines)
			}
		})
	}
}

func TestPlanOrderDescribesEachInput(t *testing.T) {
	declare := func(b *topology.Builder) {
		joined := rekeyed(b).JoinTable(b.Table("t", rows, few), mix)
		unpaidByTimer(joined, minute, processor.StreamTime).Repartition("due").ToTable("n", store.TTL(day))
	}
	for i, want := range []map[string]graph.InputOrder{
		{"rows": {HasRows: true, Rank: 1}, "in": {Rank: 2}},
		{"rows": {HasRows: true, Rank: 1}, "in": {Rank: 2},
			"by-ref": {IsSorted: true, UpstreamRanks: graph.Ranks{First: 2, Last: 2}},
			"due":    {IsSorted: true, UpstreamRanks: graph.Ranks{First: 2, Last: 2}, Delay: graph.ByTimers}},
	} {
		for _, in := range graph.GraphOf(build(t, []job{declare, ordered(declare)}[i])).Inputs() {
			got := in.InputOrder
			got.Sorting = graph.Sorting{} // package topology tests that
			if !reflect.DeepEqual(got, want[in.Name]) {
				t.Errorf("%s has %+v, want %+v", in.Name, got, want[in.Name])
			}
		}
	}
}

func TestPlanNamesLoadFirstIfATableIsNewerThanItsStream(t *testing.T) {
	joining := func(customers topic) job {
		return func(b *topology.Builder) { numbers(b.Stream(in).JoinTable(b.Table("t", customers, few), mix)) }
	}
	inWorld(t, 2, func(w *world) {
		check := func(when string, declare job, want bool) {
			got := w.verb(0, declare, "plan")
			if strings.Contains(got, "read the topic with LoadFirst") != want || strings.Contains(got, "Notice") != want {
				w.T.Errorf("%s: %s", when, got)
			}
		}
		untimed := topology.JSONTopic[event]("rows")
		w.send(in, slices.Repeat([]event{{ID: "ann", At: w.at(-day)}}, 20)...)
		check("without rows", joining(untimed), false)
		w.send(rows, event{ID: "ann", At: w.at(-day)})
		check("with a row of today", joining(untimed), true)
		check("with TimedBy", joining(rows), false)
		check("with LoadFirst", joining(untimed.LoadFirst()), false)
		r := w.start(kolk.Config{}, joining(untimed))
		w.Wait(5 * second)
		if got := fmt.Sprint(r.App.Health().Notices); !strings.Contains(got, "LoadFirst") || !strings.Contains(got, "TimedBy") {
			w.T.Errorf("the notices are %s", got)
		}
		w.OK(r.Stop())
		w.send(in, event{ID: "ann", At: w.at(-day)})
		w.send(rows, event{ID: "bob"})
		check("once the table is read", joining(untimed), false)
	})
}

func TestSnapshotIsLoadedFirstAndLaterChangesTakeTheirPlaces(t *testing.T) {
	type price struct{ N int64 }
	type change = debezium.Change[price]
	prices := debezium.JSON[string, price]("rows").TimedBy(func(_ string, c change) time.Time { return c.Time })
	declare := ordered(func(b *topology.Builder) {
		rekeyed(b).JoinTable(debezium.Rows(b, prices).ToTable("prices", few), func(o event, p *price) string {
			return fmt.Sprint(o.ID, " at ", p.N)
		}).To(out)
	})
	inWorld(t, 2, func(w *world) {
		for _, c := range []change{
			{Op: debezium.Snapshot, After: &price{1}, Time: w.at(-4 * hour)},
			{Op: debezium.Update, After: &price{2}, Time: w.at(-2 * hour)},
		} {
			r, err := prices.Record("tea", c)
			w.OK(err)
			w.produce(r)
		}
		w.send(in, event{ID: "a", Ref: "tea", At: w.at(-day)}, event{ID: "b", Ref: "tea", At: w.at(-3 * hour)},
			event{ID: "c", Ref: "tea", At: w.at(-hour)})
		w.start(kolk.Config{}, declare)
		w.Wait(2 * second)
		w.expect("tea=a at 1", "tea=b at 1", "tea=c at 2")
		w.verb(0, declare, "reconcile")
	})
}

func TestOrderedRefusesABufferThatSendsEarly(t *testing.T) {
	limited := func(opts ...topology.SuppressOption) job {
		return func(b *topology.Builder) {
			table(b).Suppress("slow", topology.UntilTimeLimit(second), opts...).To(other)
		}
	}
	for _, limit := range []topology.SuppressOption{topology.MaxRecords(9), topology.MaxBytes(900)} {
		build(t, limited(limit))
		build(t, ordered(limited(limit, topology.StopWhenFull())))
		_, err := builder(ordered(limited(limit))).Build()
		if err == nil || !strings.Contains(err.Error(), "sends rows early") {
			t.Errorf("got %v", err)
		}
	}
}
