//go:build scenarios

package cost

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/store/memstore"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// repartitionedJobs have their state downstream of a repartition topic.
var repartitionedJobs = []struct {
	name      string
	isExposed bool
	declare   func(b *topology.Builder, s topology.Stream[int64, int64])
}{
	{"count", false, func(_ *topology.Builder, s topology.Stream[int64, int64]) {
		s.GroupByKey().Count("count", few).To(sums)
	}},
	{"window", false, func(_ *topology.Builder, s topology.Stream[int64, int64]) {
		s.GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("count")
	}},
	{"count with TTL", true, func(_ *topology.Builder, s topology.Stream[int64, int64]) {
		s.GroupByKey().Count("count", store.TTL(time.Hour)).To(sums)
	}},
	{"join", true, func(b *topology.Builder, s topology.Stream[int64, int64]) {
		rows := b.Table("rows", topology.NewTopic("rows", serde.Int64(), serde.Int64()), few)
		s.JoinTable(rows, func(v, row int64) int64 { return v - row }).To(sums)
	}},
}

// bothTasks returns a function that takes a batch through the tasks on both sides of the topic.
func bothTasks(tb testing.TB, job int, watchesOrder bool) (run func()) {
	b, c := topology.NewUnordered(), repartitionedJobs[job]
	c.declare(b, b.Stream(numbers).Repartition("again"))
	top, err := b.Build()
	if err != nil {
		tb.Fatal(err)
	}
	plan := progress.New(graph.GraphOf(top), func(*graph.Sub) int32 { return 8 })
	if isExposed := len(plan.Exposures()) > 0; isExposed != c.isExposed {
		tb.Fatalf("%s is exposed: %v", c.name, isExposed)
	}
	var pipes []*pipe
	for _, sub := range graph.GraphOf(top).Subs {
		task, err := engine.Open(sub, 0, engine.Env{App: "app", Context: context.Background(), Output: discard{},
			Log: slog.New(slog.DiscardHandler), Partitions: func(string) int32 { return 8 }, Disk: memstore.New(),
			Wall: func() int64 { return 0 }, MaxIdle: -1, Plan: plan, WatchesOrder: watchesOrder})
		if err != nil {
			tb.Fatal(err)
		}
		for i := range sub.Inputs {
			task.Start(i, 0, 0, meta.Meta{PartitionTime: -1})
		}
		if err := task.Begin(); err != nil {
			tb.Fatal(err)
		}
		p := &pipe{task: task}
		p.prepare(batch)
		if len(sub.Inputs) > 1 {
			task.Add(1, p.recs, batch, batch) // the rows
		}
		pipes = append(pipes, p)
	}
	return func() {
		for _, p := range pipes {
			p.process(tb)
			p.commit(tb)
		}
	}
}

func TestWatchingOrderAllocatesNothing(t *testing.T) {
	for job, c := range repartitionedJobs {
		allocations := func(watchesOrder bool) float64 {
			run := bothTasks(t, job, watchesOrder)
			for range 10 { // fills the sample
				run()
			}
			return testing.AllocsPerRun(5, run)
		}
		if with, without := allocations(true), allocations(false); with > without {
			t.Errorf("%s: %v allocations for a batch, and %v without the sample", c.name, with, without)
		}
	}
}

// The batches with and without the sample take turns, and their medians are compared. No time is
// spent on Kafka, so the share in an application is smaller.
func BenchmarkWatchingOrder(b *testing.B) {
	for job, c := range repartitionedJobs {
		b.Run(c.name, func(b *testing.B) {
			runs := [2]func(){bothTasks(b, job, false), bothTasks(b, job, true)}
			var times [2][]time.Duration
			for b.Loop() {
				for i, run := range runs {
					began := time.Now()
					run()
					times[i] = append(times[i], time.Since(began))
				}
			}
			for i, unit := range []string{"ns/record", "ns/watched-record"} {
				slices.Sort(times[i])
				b.ReportMetric(float64(times[i][b.N/2])/batch, unit)
			}
		})
	}
}
