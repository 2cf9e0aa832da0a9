//go:build scenarios

package windowing

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	in    = topology.JSONTopic[int64]("in")
	hours = window.Tumbling(time.Hour).Offset(15 * time.Minute)
	out   = topology.NewTopic("out", window.KeySerde(serde.String(), hours), serde.JSON[[]int64]())
)

type ranking = topology.WindowRanking[string, int64]

func itself(v int64) int64 { return v }

func toOneGroup(_ window.Key[string], v int64) (string, int64) { return "all", v }

func topOfRecords(b *topology.Builder) ranking {
	all := b.Stream(in).GroupBy(func(string, int64) string { return "all" })
	return topology.WindowTop(all.Windowed(hours), "top", 3, itself)
}

// topOfRows ranks the last value of each key. A negative value deletes the row.
func topOfRows(b *topology.Builder) ranking {
	rows := b.Stream(in).GroupByKey().Windowed(hours).Reduce("last", func(_, v int64) int64 { return v }).
		Filter(func(_ window.Key[string], v int64) bool { return v >= 0 })
	return topology.WindowTableTop(rows.Regroup(toOneGroup), "top", 3, itself)
}

// Several windows open and expire between two commits, as in a backlog.
func TestListsOfWindowsEqualASort(t *testing.T) {
	for seed := range uint64(8) {
		b, ranksRows, isStored := topology.NewUnordered(), seed%2 == 1, seed%4 >= 2
		b.DefaultJSON()
		top := []func(*topology.Builder) ranking{topOfRecords, topOfRows}[seed%2](b)
		top.Lists().To(out)
		if isStored {
			top.Lists().Store()
		}
		built, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		d, r := topologytest.New(t, built, topologytest.ManualCommit()), rand.New(rand.NewPCG(seed, 1))
		want := make(map[window.Key[string]][]int64)
		var last window.Key[string]
		for hour := range time.Duration(12) {
			start, rows := d.At(hour*time.Hour+15*time.Minute), make(map[string]int64)
			for i := range time.Duration(20) {
				key, v := fmt.Sprint(i), r.Int64N(100)
				if ranksRows {
					key, v = fmt.Sprint(r.IntN(5)), v-40
				}
				rows[key] = v
				d.Input(in).SendAt(start.Add(i*3*time.Minute), key, v)
				if r.IntN(70) == 0 {
					d.Commit()
					d.Restart()
				}
			}
			list := slices.DeleteFunc(slices.Sorted(maps.Values(rows)), func(v int64) bool { return v < 0 })
			slices.Reverse(list)
			last = window.Of("all", start, start.Add(time.Hour))
			if len(list) > 0 {
				want[last] = list[:min(3, len(list))]
			}
		}
		d.Commit()
		d.Commit() // for the task downstream of the repartition topic
		if got := d.Output(out).Map(); !maps.EqualFunc(got, want, slices.Equal) || len(d.Drops()) > 0 {
			t.Errorf("seed %d: got %v\nwant %v\ndrops: %v", seed, got, want, d.Drops())
		}
		if isStored {
			got, _, err := d.Store(top.Lists().Store()).Get(t.Context(), last)
			if err != nil || !slices.Equal(got, want[last]) {
				t.Errorf("seed %d: the store has %v, %v, want %v", seed, got, err, want[last])
			}
		}
	}
}
