//go:build scenarios && unix

package cost

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// BenchmarkContributions compares the CPU time of the task before a grouped table's repartition
// topic with that of one which sends the table's changes as a stream, and needs no second store.
// Each of 250 rows gets a new value at each update. The metric is the median of three ratios.
func BenchmarkContributions(b *testing.B) {
	cost := func(declare func(*topology.Builder)) time.Duration {
		p := newPipe(b, graph.Policy{}, declare)
		p.prepare(250)
		before := usedTime(b)
		for range 300 {
			p.process(b)
			p.commit(b)
		}
		return usedTime(b) - before
	}
	var ratios []float64
	for b.Loop() {
		for range 3 {
			with := cost(func(b *topology.Builder) {
				b.Table("t", numbers, few).GroupBy(func(k, v int64) (int64, int64) { return k % 10, v }).Count("c", few)
			})
			without := cost(func(b *topology.Builder) {
				b.Table("t", numbers, few).Changes(func(_ int64, c topology.Change[int64]) int64 { return *c.New }).
					WithValue(serde.Int64()).GroupBy(func(k, _ int64) int64 { return k % 10 }).Count("c", few)
			})
			ratios = append(ratios, float64(with)/float64(without))
		}
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "with/without")
}
