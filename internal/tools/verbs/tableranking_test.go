//go:build scenarios

package verbs_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/migrate"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// rankedRows are the tables of rankedRowsTopology.
type rankedRows struct {
	top           store.KeyValueHandle[topology.Slot[string], string]
	distinct, all store.KeyValueHandle[string, int64]
}

// rankedRowsTopology groups the rows by their keys' last digits. A row's value is its latest value
// and its key, so the groups have rows from several partitions.
func rankedRowsTopology() (*topology.Builder, rankedRows) {
	b, same, many := topology.NewUnordered(), func(v string) string { return v }, store.FiniteKeys(1000)
	in, group := b.Stream(migrateTopic("in")), func(k, v string) (string, string) { return k[len(k)-1:], v + k }
	days := in.GroupByKey().Windowed(window.Tumbling(24*time.Hour)).Reduce("days", func(_, v string) string { return v }).
		Regroup(func(k window.Key[string], v string) (string, string) { return group(k.Key, v) })
	topology.WindowTableTop(days, "daily", 2, same)
	days.CountDistinct("daily-distinct", same)
	rows := in.ToTable("rows", many).GroupBy(group)
	return b, rankedRows{topology.TableTop(rows, "top", many, 2, same).Slots().Store(),
		rows.CountDistinct("distinct", many, func(v string) string { return v[:1] }).Store(),
		rows.Count("all", store.TTL(24*time.Hour)).Store()}
}

// have checks all groups by queries. In want, # stands for the group.
func (s rankedRows) have(w *apptest.World, app *kolk.App, want string) {
	w.T.Helper()
	w.Wait(3 * time.Second)
	for _, key := range strings.Split("0123456789", "") {
		var got []any
		for rank := range 2 {
			v, _, err := app.Store(s.top).Get(w.T.Context(), topology.Slot[string]{Key: key, Index: rank})
			w.OK(err)
			got = append(got, v)
		}
		for _, counts := range []store.KeyValueHandle[string, int64]{s.distinct, s.all} {
			n, _, err := app.Store(counts).Get(w.T.Context(), key)
			w.OK(err)
			got = append(got, n)
		}
		if want := strings.ReplaceAll(want, "#", key); fmt.Sprint(got) != want {
			w.T.Fatalf("group %s has %v, want %s", key, got, want)
		}
	}
}

// sendRows gives a value to the rows with the keys "<first>-0" to "<first>-9".
func sendRows(w *apptest.World, partitions int32, first int, value string) {
	var records []*kgo.Record
	for i := range 10 {
		key := fmt.Appendf(nil, "%d-%d", first, i)
		records = append(records, &kgo.Record{Topic: "in", Partition: graph.Partition(key, partitions), Key: key,
			Value: []byte(value)})
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Fake.ListenAddrs()...), kgo.Dialer(w.Net.DialContext),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.OK(err)
	defer client.Close()
	w.OK(client.ProduceSync(w.T.Context(), records...).FirstErr())
}

func TestRankingsOfTablesGoOnFromAStandbyAndASavepoint(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2}, func(w *apptest.World) {
		var stores rankedRows
		declare := func() (b *topology.Builder) { b, stores = rankedRowsTopology(); return b }
		first, second, grown := binaryOf(w, "old", declare), binaryOf(w, "old", declare), binaryOf(w, "grown", declare)
		first.Config.Standbys, second.Config.Standbys = 1, 1
		app, stop := first.start("run")
		defer stop()
		for i, v := range []string{"e", "d", "c", "b"} {
			sendRows(w, 2, i, v)
		}
		stores.have(w, app, "[e0-# d1-# 4 4]")

		app, stopSecond := second.start("run")
		defer stopSecond()
		w.Wait(time.Minute)
		isCold := func(s kolk.StandbyHealth) bool { return s.State != kolk.StandbyWarm }
		if standbys := app.Health().Standbys; len(standbys) == 0 || slices.ContainsFunc(standbys, isCold) {
			w.T.Fatalf("standbys: %+v", standbys)
		}
		stop()
		w.Wait(10 * time.Second)
		sendRows(w, 2, 0, "a")
		stores.have(w, app, "[d1-# c2-# 4 4]")
		stopSecond()
		first.ok("reconcile").says("store top equal 20", "store distinct equal 10", "store daily equal 20",
			"store daily-distinct equal 10", "store all equal 10")

		dir := first.savepoint()
		savepointGrow(w, 4, "in")
		grown.restore(0, dir)
		app, stop = grown.start("run")
		defer stop()
		sendRows(w, 4, 1, "a")
		stores.have(w, app, "[c2-# b3-# 3 4]")
		grown.ok("state", "scan", "daily", "--changelog").says("b3-7")
		if notices := app.Health().Notices; len(notices) > 0 {
			w.T.Errorf("notices: %v", notices)
		}
	})
}

func TestRankingsOfTablesRefuseCorrections(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		r := newStateRig(w, func() *topology.Builder { b, _ := rankedRowsTopology(); return b })
		r.run("a")
		w.Send("in", "a1=x", "b1=y")
		w.Wait(3 * time.Second)
		r.ok("state", "get", "top", `{"Key":"1","Index":1}`).says("xa1")
		r.exits(verbs.Negative, "state", "set", "top", `{"Key":"1","Index":0}`, "z").says("an index has the order")
		for _, name := range []string{"top-index", "daily-index", "distinct-members", "all-tracked-rows"} {
			r.ok("state", "scan", name, "--changelog").says("1")
			r.exits(verbs.Negative, "state", "set", name, "1", "z").says("only its operator")
		}
		r.ok("plan").says("top-index kept", "all-tracked-rows kept")

		r.correct(0, "erase", "all", "1")
		left := make(map[string]bool)
		for _, x := range w.Read("shop-all-tracked-rows-changelog") {
			if left[string(x.Key)] = true; x.Value == nil {
				delete(left, string(x.Key))
			}
		}
		if len(left) > 0 {
			w.T.Errorf("the erased key has %d tracked rows", len(left))
		}
	})
}

func TestPlanAndHealthNameARankingOfUpdates(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		b := binaryOf(w, "shop", func() *topology.Builder {
			b, many := topology.NewUnordered(), store.FiniteKeys(10)
			counts := b.Stream(migrateTopic("in")).GroupByKey().Count("sold", many).Stream()
			topology.Top(counts.GroupByKey(), "best", many, 3, func(n int64) int64 { return n })
			return b
		})
		b.ok("plan").says("operator best", "topology.TableTop")
		app, stop := b.start("run")
		defer stop()
		w.Wait(3 * time.Second)
		if got := app.Health().AllNotices; len(got) != 1 || got[0].Severity != "info" ||
			!strings.Contains(got[0].Remedy, "topology.TableTop") {
			w.T.Errorf("notices: %v", got)
		}
	})
}

// The savepoint has no store of tracked rows, as one of an earlier release.
func TestSavepointConvertsRankedRowsAndNeedsNoTrackedRows(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		var stores rankedRows
		many := store.FiniteKeys(1000)
		as := func(app string, s serde.Serde[string], counts store.Bound) binary {
			return binaryOf(w, app, func() *topology.Builder {
				b := topology.NewUnordered()
				rows := b.Table("rows", migrateTopic("in"), many).WithValue(s).
					GroupBy(func(k, v string) (string, string) { return k[len(k)-1:], v + k })
				stores = rankedRows{topology.TableTop(rows, "top", many, 2, strings.ToLower).Slots().Store(),
					rows.CountDistinct("distinct", many, func(v string) int64 { return int64(v[0]) }).Store(),
					rows.Count("all", counts).Store()}
				return b
			})
		}
		old, b := as("old", serde.String(), many), as("new", serde.JSON[string](), store.TTL(time.Hour))
		for i, v := range []string{"e", "d", "c"} {
			sendRows(w, 1, i, v)
		}
		old.whileRunning(func() { w.Wait(3 * time.Second) })
		upper := func(s string) (string, error) { return strings.ToUpper(s), nil }
		for _, name := range []string{"top", "top-index"} {
			b.Migrations = append(b.Migrations, migrate.Func{Store: name, Old: serde.String(), Convert: upper})
		}
		dir := old.savepoint()
		b.restore(verbs.Negative, dir, "--convert=top").says("--convert top-index")
		b.restore(0, dir, "--convert=top", "--convert=top-index")
		app, stop := b.start("run")
		defer stop()
		sendRows(w, 1, 0, "a")
		stores.have(w, app, "[D1-# C2-# 3 3]")
	})
}

// Without a TTL the count has no store of tracked rows, as in an earlier release.
func TestReconcileDoesNotDoubtACountForItsNewTrackedRows(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		with := func(counts store.Bound, isWrong bool) binary {
			return binaryOf(w, "shop", func() *topology.Builder {
				b := topology.NewUnordered()
				b.Table("rows", migrateTopic("in"), store.FiniteKeys(100)).
					Filter(func(k, _ string) bool { return !isWrong || k != "0-1" }).
					GroupBy(func(k, v string) (string, string) { return k[len(k)-1:], v }).Count("all", counts)
				return b
			})
		}
		for i, b := range []binary{with(store.FiniteKeys(100), true), with(store.TTL(time.Hour), false)} {
			sendRows(w, 1, i, "a")
			b.whileRunning(func() { w.Wait(3 * time.Second) })
		}
		with(store.TTL(time.Hour), false).exits(verbs.Negative, "reconcile", "-o", "json").finds("store all 1 different")
	})
}
