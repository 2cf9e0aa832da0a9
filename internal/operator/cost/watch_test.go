//go:build scenarios

package cost

import (
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/topology"
)

// reducingPipe has a Reduce of a topic in log order. Without isWatched, nothing looks for disorder.
func reducingPipe(tb testing.TB, isWatched bool) *pipe {
	b := topology.NewStrict(0)
	b.Stream(numbers).GroupByKey().Reduce("last", few, func(_, v int64) int64 { return v }).To(sums)
	top, err := b.Build()
	if err != nil {
		tb.Fatal(err)
	}
	g := graph.GraphOf(top)
	if !isWatched {
		g.Subs[0].Inputs[0].Deadlines = nil
	}
	p := openPipe(tb, graph.Policy{}, g.Subs[0], progress.New(g, nil))
	p.prepare(100)
	return p
}

// processLater processes and commits a batch that is later than the one before.
func (p *pipe) processLater(tb testing.TB) {
	for i := range p.recs {
		p.recs[i].Time += batch
	}
	p.process(tb)
	p.commit(tb)
}

func TestWatchAllocatesNothingForRecordsInOrder(t *testing.T) {
	allocations := func(isWatched bool) float64 {
		p := reducingPipe(t, isWatched)
		return testing.AllocsPerRun(5, func() { p.processLater(t) })
	}
	if with, without := allocations(true), allocations(false); with > without {
		t.Errorf("%v allocations for a batch, and %v without the watch", with, without)
	}
}

func TestWatchForgetsAbortedRecords(t *testing.T) {
	p := reducingPipe(t, true)
	p.recs = p.recs[:3]
	p.recs[2].Key = p.recs[1].Key // this key's records are in order, although its first is behind
	p.recs[0].Time, p.recs[1].Time, p.recs[2].Time = 5000, 3000, 6000
	p.process(t)
	if err := p.task.Rollback(); err != nil {
		t.Fatal(err)
	}
	p.next = 0
	p.process(t)
	if n := p.task.Inputs().Overdue(0).Records; n != 0 {
		t.Errorf("%d records are overdue after the rollback", n)
	}
	p.recs = p.recs[1:2]
	p.process(t)
	if n := p.task.Inputs().Overdue(0).Records; n != 1 {
		t.Errorf("%d records are overdue, want the one that is behind its key", n)
	}
}

// The batches with and without the watch take turns, and their medians are compared. No time is
// spent on Kafka, so the share in an application is smaller.
func BenchmarkWatch(b *testing.B) {
	pipes := [2]*pipe{reducingPipe(b, false), reducingPipe(b, true)}
	var times [2][]time.Duration
	for b.Loop() {
		for i, p := range pipes {
			began := time.Now()
			p.processLater(b)
			times[i] = append(times[i], time.Since(began))
		}
	}
	for i, unit := range []string{"ns/record", "ns/watched-record"} {
		slices.Sort(times[i])
		b.ReportMetric(float64(times[i][b.N/2])/batch, unit)
	}
}
