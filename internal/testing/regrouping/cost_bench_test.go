//go:build scenarios

package regrouping_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/invariants"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// BenchmarkContributions updates rows of a table that is counted by groups. Its metric is the time of
// that against the time of the table's changes, grouped as a stream: the same repartition topic and
// count, without the store. Each is the median of three.
func BenchmarkContributions(b *testing.B) {
	invariants.Enabled = false
	defer func() { invariants.Enabled = true }()
	keys := make([]string, 5000)
	for i := range keys {
		keys[i] = fmt.Sprint("row-", i)
	}
	run := func(declare func(*topology.Builder)) time.Duration {
		d := topologytest.New(b, build(b, declare), topologytest.Partitions(1), topologytest.ManualCommit())
		rows, began := d.Input(in), time.Now()
		for i := range 100_000 {
			rows.Send(keys[i%len(keys)], int64(i))
			if i%1000 == 999 {
				d.Commit()
			}
		}
		return time.Since(began)
	}
	groupOf := func(k string) string { return k[len(k)-2:] }
	var with, without []time.Duration
	for b.Loop() {
		for range 3 {
			with = append(with, run(func(b *topology.Builder) {
				b.Table("rows", in, many).GroupBy(func(k string, v int64) (string, int64) { return groupOf(k), v }).
					Count("n", many)
			}))
			without = append(without, run(func(b *topology.Builder) {
				b.Table("rows", in, many).Changes(func(_ string, c topology.Change[int64]) int64 { return *c.New }).
					GroupBy(func(k string, _ int64) string { return groupOf(k) }).Count("n", many)
			}))
		}
	}
	slices.Sort(with)
	slices.Sort(without)
	b.ReportMetric(float64(with[len(with)/2])/float64(without[len(without)/2]), "with/without")
}
