//go:build scenarios

package backfills

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var (
	few    = store.FiniteKeys(1000)
	usage  = topology.NewTopic("usage", serde.String(), serde.JSON[int64]())
	hourly = window.Tumbling(time.Hour).Grace(10 * time.Minute)
)

func sum(a, b int64) int64                        { return a + b }
func itself(n int64) int64                        { return n }
func remainder(_ string, n int64) string          { return fmt.Sprint(n % 5) }
func regrouped(k string, n int64) (string, int64) { return remainder(k, n), n }

func output[K comparable, V any](b build, name string) topology.Topic[K, V] {
	return topology.NewTopic(b.app+name, serde.JSON[K](), serde.JSON[V]())
}

func windowed[V any](b build, name string) topology.Topic[window.Key[string], V] {
	return topology.NewTopic(b.app+name, window.JSONKeySerde[string](), serde.JSON[V]())
}

// price has the bug of the old build.
func (b build) price(n int64) int64 {
	if b.isOld {
		return 2 * n
	}
	return n
}

func (b build) priced() topology.Stream[string, int64] { return b.Stream(usage).MapValues(b.price) }

func totals(b build) {
	b.priced().GroupByKey().Reduce("s", few, sum).To(output[string, int64](b, ".table"))
}

func groups(b build) {
	b.priced().GroupByKey().Reduce("s", few, sum).GroupBy(regrouped).Count("groups", few).
		To(output[string, int64](b, ".table"))
}

// metering bills hours, and ranks the customers of longer periods.
func metering(b build) {
	customers := b.Table("customers", topology.NewTopic("customers", serde.String(), serde.String()), few)
	unique := b.Stream(usage).Deduplicate("seen", time.Hour, func(_ string, n int64) int64 { return n })
	unique.InOrder("sorted", time.Minute).GroupByKey().Count("calls", few)
	billed := unique.JoinTable(customers, func(n int64, _ string) int64 { return b.price(n) }).GroupByKey()
	billed.Windowed(hourly).Reduce("hours", sum).Final().To(windowed[int64](b, ".finals"))
	periods := billed.Windowed(window.Tumbling(3*time.Hour).Retain(48*time.Hour)).Reduce("periods", sum)
	periods.To(windowed[int64](b, ".table"))
	all := periods.Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n })
	topology.WindowTableTop(all, "top", 3, itself)
}

// added returns a job whose old build lacks all that declare adds.
func added(declare func(build, topology.Stream[string, int64])) job {
	return func(b build) {
		in := b.Stream(usage)
		in.GroupByKey().Count("calls", few)
		if !b.isOld {
			declare(b, in)
		}
	}
}

var operators = map[string]func(build, topology.Stream[string, int64]){
	"count": func(b build, in topology.Stream[string, int64]) {
		in.GroupBy(remainder).Count("s", few).To(output[string, int64](b, ".table"))
	},
	"TTL": func(b build, in topology.Stream[string, int64]) {
		in.GroupByKey().Count("s", store.TTL(time.Hour)).To(output[string, int64](b, ".table"))
	},
	"distinct": func(b build, in topology.Stream[string, int64]) {
		in.GroupByKey().Windowed(hourly).CountDistinct("s", func(n int64) int64 { return n % 3 }).
			Final().To(windowed[int64](b, ".finals"))
	},
	"windows": func(b build, in topology.Stream[string, int64]) {
		hours := in.GroupBy(remainder).Windowed(hourly).Count("s")
		hours.To(windowed[int64](b, ".table"))
		hours.Final().To(windowed[int64](b, ".finals"))
	},
	"windows of finals": func(b build, in topology.Stream[string, int64]) {
		in.GroupByKey().Windowed(hourly).Count("s").Final().
			Regroup(func(_ window.Key[string], n int64) (string, int64) { return "all", n }).
			Reduce("all", sum).Final().To(windowed[int64](b, ".finals"))
	},
	"slices": func(b build, in topology.Stream[string, int64]) {
		in.GroupByKey().Sliced(window.Hopping(2*time.Hour, time.Hour)).Count("s").Final().To(windowed[int64](b, ".finals"))
	},
	"sessions": func(b build, in topology.Stream[string, int64]) {
		in.GroupByKey().Sessions(window.Sessions(20 * time.Minute)).Count("s").Final().To(windowed[int64](b, ".finals"))
	},
	"ranking": func(b build, in topology.Stream[string, int64]) {
		topology.Top(in.GroupByKey(), "s", few, 3, func(n int64) int64 { return n * 37 % 101 }).
			Slots().To(output[topology.Slot[string], int64](b, ".table"))
	},
	"InOrder upstream": func(b build, in topology.Stream[string, int64]) {
		in.InOrder("sorted", time.Minute).GroupByKey().Count("s", few).To(output[string, int64](b, ".table"))
	},
}
