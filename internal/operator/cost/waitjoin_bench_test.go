//go:build scenarios

package cost

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// joiningPipe has the row for its records. An earlier record of another key has found none.
func joiningPipe(tb testing.TB, waits bool) *pipe {
	p := newPipe(tb, graph.Policy{}, func(b *topology.Builder) {
		s, t := b.Stream(numbers), b.Table("t", sums, store.FiniteKeys(1000))
		if add := func(v, row int64) int64 { return v + row }; waits {
			s.JoinTableWithin("early", t, time.Hour, add)
		} else {
			s.JoinTable(t, add)
		}
	})
	p.prepare(batch)
	p.task.Add(1, []engine.Record{{Key: p.recs[0].Key, Value: p.recs[0].Value}}, 1, 1)
	p.recs = p.recs[:2]
	p.process(tb)
	p.prepare(1)
	p.process(tb)
	p.commit(tb)
	return p
}

func TestRecordThatFindsItsRowIsNotStored(t *testing.T) {
	p := joiningPipe(t, true)
	if n := testing.AllocsPerRun(10, func() { p.process(t) }); n > 5 {
		t.Errorf("%v allocations for %d records", n, batch)
	}
	if dirty, _, _ := p.task.Stores().UnwrittenBytes(); dirty != 0 {
		t.Errorf("%d bytes were written", dirty)
	}
}

// The ratio is the time of JoinTableWithin to that of JoinTable, for records that find their rows.
func BenchmarkJoinTableWithin(b *testing.B) {
	pipes := [2]*pipe{joiningPipe(b, false), joiningPipe(b, true)}
	var ratios []float64
	for b.Loop() {
		var took [2]time.Duration
		for i, p := range pipes {
			began := time.Now()
			p.process(b)
			took[i] = time.Since(began)
		}
		ratios = append(ratios, float64(took[1])/float64(took[0]))
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "median-ratio")
}

// No record finds a row. Each is stored, and waits until its time is over.
func BenchmarkJoinTableWithinTime(b *testing.B) {
	p := newPipe(b, graph.Policy{}, func(b *topology.Builder) {
		b.Stream(numbers).JoinTableWithin("early", b.Table("t", sums, store.FiniteKeys(1000)), time.Second,
			func(v, row int64) int64 { return v + row })
	})
	p.prepare(250)
	b.ReportAllocs()
	for i := 0; i < b.N; i += batch {
		for j := range p.recs {
			p.recs[j].Time = int64(i + j)
		}
		p.process(b)
		p.commit(b)
	}
}
