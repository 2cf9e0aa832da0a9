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
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// rankedStores are the tables of rankedTopology.
type rankedStores struct {
	count store.KeyValueHandle[string, int64]
	top   store.KeyValueHandle[topology.Slot[string], string]
	least store.KeyValueHandle[string, string]
}

// rankedTopology has each operator with a second store. It sends one result for a day: the numbers
// of keys with each last two values, and the sum of their distinct counts.
func rankedTopology() (*topology.Builder, rankedStores) {
	b, same, many := topology.NewUnordered(), func(v string) string { return v }, store.FiniteKeys(1000)
	in := b.Stream(migrateTopic("in"))
	days := in.GroupByKey().Windowed(window.Tumbling(24 * time.Hour))
	topology.WindowLast(days, "last", 2).Final().
		Regroup(func(_ window.Key[string], last []string) (string, string) { return strings.Join(last, ""), "" }).
		Count("keys").Final().ByKey(func(_ window.Key[string], n int64) string { return fmt.Sprint(n) }).To(migrateTopic("out"))
	days.CountDistinct("daily", same).Final().
		Regroup(func(_ window.Key[string], n int64) (string, int64) { return "sum", n }).
		Reduce("sum", func(a, b int64) int64 { return a + b }).
		Final().ByKey(func(_ window.Key[string], n int64) string { return fmt.Sprint(n) }).To(migrateTopic("out"))
	return b, rankedStores{
		in.GroupByKey().CountDistinct("count", many, same).Store(),
		topology.Top(in.GroupByKey(), "top", many, 2, same).Slots().Store(),
		in.ToTable("rows", many).GroupBy(func(k, v string) (string, string) { return k, v }).Min("least", many, same).Store(),
	}
}

// have checks the rows of all keys by queries.
func (s rankedStores) have(w *apptest.World, app *kolk.App, want string) {
	w.T.Helper()
	w.Wait(3 * time.Second)
	ctx := w.T.Context()
	for i := range migrateKeys {
		key := fmt.Sprint(i)
		count, _, err := app.Store(s.count).Get(ctx, key)
		w.OK(err)
		least, _, err := app.Store(s.least).Get(ctx, key)
		w.OK(err)
		top := make([]string, 2)
		for slot := range top {
			top[slot], _, err = app.Store(s.top).Get(ctx, topology.Slot[string]{Key: key, Index: slot})
			w.OK(err)
		}
		if slices.Sort(top); fmt.Sprint(count, top, least) != want {
			w.T.Fatalf("key %s has %s, want %s", key, fmt.Sprint(count, top, least), want)
		}
	}
}

func TestRankingsAndDistinctCountsGoOnFromAStandbyAndASavepoint(t *testing.T) {
	t.Parallel()
	savepointWorld(t, map[string]int32{"in": 2, "out": 1}, func(w *apptest.World) {
		var stores rankedStores
		declare := func() (b *topology.Builder) { b, stores = rankedTopology(); return b }
		first, second, grown := binaryOf(w, "old", declare), binaryOf(w, "old", declare), binaryOf(w, "grown", declare)
		first.Config.Standbys, second.Config.Standbys = 1, 1
		send := func(partitions int32, values ...string) {
			for _, v := range values {
				migrateSend(w, "in", v, partitions, graph.Partition)
			}
		}
		app, stop := first.start("run")
		defer stop()
		send(2, "c", "b")
		stores.have(w, app, "2 [b c]b")

		app, stopSecond := second.start("run")
		defer stopSecond()
		w.Wait(time.Minute)
		standbys := app.Health().Standbys
		if len(standbys) == 0 || slices.ContainsFunc(standbys, func(s kolk.StandbyHealth) bool { return s.State != kolk.StandbyWarm }) {
			w.T.Fatalf("standbys: %+v", standbys)
		}
		stop()
		w.Wait(10 * time.Second)
		send(2, "c", "d")
		stores.have(w, app, "3 [c d]d")
		stopSecond()

		dir := first.savepoint()
		savepointGrow(w, 4, "in")
		grown.restore(0, dir)
		app, stop = grown.start("run")
		defer stop()
		send(4, "a", "d", "e")
		stores.have(w, app, "5 [d e]e")
		var later []*kgo.Record
		for i := range migrateKeys {
			later = append(later, &kgo.Record{Topic: "in", Key: fmt.Append(nil, i), Value: []byte("z"),
				Timestamp: time.Now().Add(24 * time.Hour)})
		}
		produce(w, later)
		w.Wait(10 * time.Second)
		var got []string
		for _, r := range w.Read("out") {
			got = append(got, string(r.Key)+"="+string(r.Value))
		}
		if slices.Sort(got); !slices.Equal(got, []string{"ed=40", "sum=200"}) {
			w.T.Errorf("the day has the results %q", got)
		}
	})
}

func TestRankingsRefuseCorrections(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "out": 1}, func(w *apptest.World) {
		r := newStateRig(w, func() *topology.Builder { b, _ := rankedTopology(); return b })
		r.run("a")
		w.Send("in", "a=x", "a=y")
		w.Wait(3 * time.Second)
		r.ok("state", "get", "top", `{"Key":"a","Index":1}`).says(`y`)
		r.ok("state", "scan", "count-members", "--changelog").says(`a`)
		r.exits(verbs.Negative, "state", "set", "top", `{"Key":"a","Index":0}`, "z").says("an index has the order")
		r.exits(verbs.Negative, "state", "set", "count-members", "a", "z").says("only its operator")
	})
}
