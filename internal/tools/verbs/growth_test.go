//go:build scenarios

package verbs_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/inspect"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var (
	hoardMap  = store.NewMap("map", serde.Int64(), serde.String(), serde.String(), store.FiniteKeys(100))
	hoardList = store.NewList("list", serde.Int64(), serde.String(), store.FiniteKeys(100))
)

// hoarder keeps every value in a map and in a list.
type hoarder struct{}

func (*hoarder) Process(ctx *processor.Context[int64, string], r processor.Record[int64, string]) error {
	ctx.Store(hoardMap).Put(r.Key, r.Value[:2], r.Value)
	ctx.Store(hoardList).Append(r.Key, r.Value)
	return nil
}

func hoard() *topology.Builder {
	topic := func(name string) topology.Topic[int64, string] {
		return topology.NewTopic(name, serde.Int64(), serde.String())
	}
	b, many := topology.NewUnordered(), store.FiniteKeys(100)
	in := b.Stream(topic("in"))
	in.Process("hoard", func() *hoarder { return new(hoarder) }, hoardMap, hoardList)
	in.LeftJoin("j", b.Stream(topic("other")), window.Within(time.Hour), func(string, *string) string { return "" }).
		To(topic("out"))
	topology.Last(in.GroupByKey(), "last", many, 20).Slots().Store()
	b.VersionedTable("versions", topic("rates"), many, time.Hour).Store()
	return b
}

func TestGrowthIsVisible(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1, "other": 1, "rates": 1, "out": 1}, func(w *apptest.World) {
		r, began := newStateRig(w, hoard), time.Now().Add(-24*time.Hour)
		in := r.run("a")
		if w.Wait(time.Second); in.App.Health().Tasks[0].DiskBytes == 0 {
			w.T.Error("the disk was not measured when the tasks had opened")
		}
		// Rows of this size are all in the sample, so instances and changelogs must agree.
		send := func(key byte, second, size int) {
			for _, topic := range []string{"in", "rates"} {
				w.SendAtOnce(&kgo.Record{Topic: topic, Key: []byte{7: key}, Value: fmt.Appendf(nil, "%-*d", size, second),
					Timestamp: began.Add(time.Duration(second) * time.Second)})
			}
		}
		for i := range 12 {
			if send(7, 2*i, 9000); i == 5 {
				send(8, 2*i+1, 80_000) // the largest entry, between the rows of the largest key
			}
		}
		w.Wait(20 * time.Second)
		largest := func(args ...string) string {
			var top inspect.Top
			if r.ok(append([]string{"state", "top", "-o", "json"}, args...)...).decode(&top); len(top.Keys) == 0 {
				return ""
			}
			k := top.Keys[0]
			return fmt.Sprintf("key %s, %d rows, %d bytes", strings.Trim(string(k.Key), `"`), k.Rows, k.Bytes)
		}
		joins := []string{"j-this-join-store", "j-left-shared-join-store"}
		for _, name := range append(joins, "map", "list", "last", "versions") {
			exact, sampled := largest(name, "--changelog"), largest(name)
			if !strings.HasPrefix(exact, "key 7, 12 rows, 108") || sampled != exact && name != "versions" {
				w.T.Errorf("%s: the changelog has %q, and the instance %q", name, exact, sampled)
			}
		}
		r.ok("state", "top", "map").says("large map 0 8 80012", "total map 0 7 108144 12")
		task := in.App.Health().Tasks[0]
		r.ok("status").says(fmt.Sprint(task.DiskBytes, " 1s (guess)"))
		checkGrowthMetrics(w, in)

		send(9, 5*3600, 2)
		w.Wait(7 * time.Second)
		for _, name := range joins {
			if got := largest(name); got != "" {
				w.T.Errorf("%s has expired, and shows %s", name, got)
			}
		}
	})
}

func checkGrowthMetrics(w *apptest.World, in *apptest.Instance) {
	const written = 6 * (12*9000 + 80_000)
	sums, directories := make(map[string]float64), []string{}
	for _, f := range in.App.Metrics().Families {
		for _, s := range f.Series {
			if sums[f.Name] += s.Value + s.Distribution.Sum; f.Name == "kolk_disk_bytes" {
				directories = append(directories, s.Values...)
			}
		}
	}
	for name, within := range map[string][2]float64{
		"kolk_checkpoint_size_bytes": {written, 3 * written}, "kolk_disk_bytes": {1 << 12, 20 * written},
		"kolk_disk_free_bytes": {1, 1 << 62}, "kolk_restore_forecast_seconds": {0.002, 0.1},
	} {
		if got := sums[name]; got < within[0] || got > within[1] {
			w.T.Errorf("%s is %v, want it in %v", name, got, within)
		}
	}
	if !slices.Contains(directories, "tasks/versions_0") {
		w.T.Errorf("the directories are %v", directories)
	}
}

func TestForecastGrowsWithTheChangelogUpToItsCompaction(t *testing.T) {
	t.Parallel()
	apptest.Run(t, map[string]int32{"in": 1}, func(w *apptest.World) {
		w.Create("shop-rows-changelog", 1,
			"cleanup.policy", "compact", "segment.bytes", "2000000", "min.cleanable.dirty.ratio", "0.8")
		in := newStateRig(w, ofStream(func(_ *topology.Builder, s textStream) {
			s.GroupByKey().Reduce("rows", store.FiniteKeys(1), func(_, v string) string { return v })
		})).run("a")
		after := func(updates int) time.Duration {
			for i := range updates {
				w.Send("in", fmt.Sprintf("a=%100000d", i)) // 1 ms to restore
				w.Wait(time.Second)
			}
			return in.App.Health().Tasks[0].RestoreForecast.Round(time.Millisecond) / time.Millisecond
		}
		// A segment has 20 records, and 5 may lie before it. Markers take offsets too.
		if none, few, many := after(0), after(4), after(26); none != 0 || few < 4 || few > 10 || many != 25 {
			w.T.Errorf("the forecasts are %d, %d and %d ms, of %+v", none, few, many, in.App.Health().Tasks)
		}
	})
}
