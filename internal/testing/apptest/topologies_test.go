//go:build scenarios

package apptest

import (
	"path/filepath"
	"sync"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/state/diskfree"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// version runs a version of an application while some records come.
func (w *World) version(b *topology.Builder, c kolk.Config, pairs ...string) {
	w.T.Helper()
	r := w.Start(b, c).Ready()
	w.Send("words", pairs...)
	w.Settled(c.Application, "words")
	if err := r.Stop(); err != nil {
		w.T.Fatal(err)
	}
}

var (
	words  = topology.NewTopic("words", serde.String(), serde.String())
	totals = topology.NewTopic("totals", serde.String(), serde.Int64())
	texts  = topology.NewTopic("texts", serde.String(), serde.String())
)

// counting counts the records of each key.
func counting(opts ...topology.StateOption) *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).GroupByKey().Count("counts", store.FiniteKeys(1000), opts...).To(totals)
	return b
}

// countingValues counts by value, through a repartition topic.
func countingValues() *topology.Builder {
	b := topology.NewUnordered()
	b.Stream(words).GroupBy(func(_, v string) string { return v }).Count("counts", store.FiniteKeys(1000)).To(totals)
	return b
}

// withoutWarmUps makes the first opening of each task's directory find the disk full. So the
// warm-ups of an instance that joins fail, and its tasks restore their state after the move.
func (w *World) withoutWarmUps(c kolk.Config) kolk.Config {
	var opened sync.Map
	w.T.Cleanup(diskfree.Simulate(filepath.Join(c.StateDir, c.Application, "tasks"), func(dir string) int64 {
		if _, isAgain := opened.LoadOrStore(dir, true); isAgain {
			return 1 << 40
		}
		return 0
	}))
	return c
}
