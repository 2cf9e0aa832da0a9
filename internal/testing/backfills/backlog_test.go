//go:build scenarios

package backfills

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

func TestBacklogKeepsTheWindowsOfANewStoreOpen(t *testing.T) {
	hours := added(func(b build, in topology.Stream[string, int64]) {
		all := in.GroupBy(func(string, int64) string { return "all" })
		all.Windowed(hourly).Reduce("s", sum).Final().To(windowed[int64](b, ".finals"))
	})
	inWorld(t, "one partition is behind", hours, func(w *world) {
		w.deploy(true)
		for i := range 6 {
			w.use(fmt.Sprint("c", i), 1)
		}
		var customerIn [2]string // by partition
		for _, r := range w.Read("usage") {
			customerIn[r.Partition] = string(r.Key)
		}
		early, late := w.now, w.now.Add(5*time.Hour)
		w.now = late
		w.use(customerIn[0], 1)
		w.deploy(false)
		w.stop()
		w.now = early
		w.use(customerIn[1], 100)
		w.exits(0, execute+"s --send-past app.finals")
		w.deploy(false)
		w.now = late
		w.traffic(1)
		got := slices.Collect(maps.Values(w.rows("app.finals")))
		if !slices.Equal(got, []string{"106"}) {
			w.T.Errorf("the first hour has %v, want 106", got)
		}
	})
}

// With ordering, a clock follows the records of the task that is ahead.
func TestBacklogOfATaskWithoutAnyRecordKeepsTheWindowsOpen(t *testing.T) {
	hours := added(func(b build, in topology.Stream[string, int64]) {
		all := in.GroupBy(func(string, int64) string { return "all" })
		all.Windowed(hourly).Reduce("s", sum).Final().To(windowed[int64](b, ".finals"))
	})
	for _, isOrdered := range []bool{false, true} {
		inWorld(t, fmt.Sprint("ordered=", isOrdered), hours, func(w *world) {
			const first, second = "a", "d" // in different partitions
			w.isOrdered = isOrdered
			w.deploy(true)
			w.use(first, 1)
			early, late := w.now, w.now.Add(5*time.Hour)
			w.now = late
			w.use(first, 1)
			w.deploy(false)
			w.stop()
			w.now = early
			w.use(second, 100)
			w.exits(0, execute+"s --send-past app.finals")
			w.deploy(false)
			w.now = late
			w.traffic(1)
			got := slices.Collect(maps.Values(w.rows("app.finals")))
			if !slices.Equal(got, []string{"101"}) {
				w.T.Errorf("the first hour has %v, want 101", got)
			}
		})
	}
}

func TestBacklogOfAnotherTopicKeepsNoWindowOpen(t *testing.T) {
	customers := topology.NewTopic("customers", serde.String(), serde.String())
	hours := added(func(b build, in topology.Stream[string, int64]) {
		all := in.GroupBy(func(string, int64) string { return "all" })
		all.Windowed(hourly).Reduce("s", sum).Final().To(windowed[int64](b, ".finals"))
	})
	inWorld(t, "ordered", func(b build) {
		hours(b)
		b.Stream(customers).GroupByKey().Count("changes", few)
	}, func(w *world) {
		w.isOrdered = true
		w.deploy(true)
		early := w.now
		w.use("a", 1)
		w.now = early.Add(5 * time.Hour)
		w.use("a", 1)
		w.deploy(false)
		w.stop()
		unread := &kgo.Record{Topic: "customers", Key: []byte("a"), Value: []byte("new"), Timestamp: early}
		w.OK(w.Client.ProduceSync(w.T.Context(), unread).FirstErr())
		w.exits(0, execute+"s --send-past app.finals", "Records sent to app.finals: 1.")
	})
}
