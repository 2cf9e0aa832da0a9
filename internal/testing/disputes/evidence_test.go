//go:build scenarios

package disputes

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// totals is right with the factor 1.
func totals(factor int64, opts ...topology.SourceOption) job {
	return func(b *topology.Builder) {
		b.Stream(usage, opts...).MapValues(func(n int64) int64 { return n * factor }).
			GroupByKey().Reduce("totals", few, add).To(invoices)
	}
}

func TestMaxAheadIsAnExcuseOnlyAfterADrop(t *testing.T) {
	inWorld(t, func(w *world) {
		w.maxAhead = time.Minute
		w.send(usage, "c1", 1, 0)
		w.send(usage, "c1", 2, -time.Hour)
		w.run(totals(1))
		w.command(verbs.Negative, totals(2), "reconcile")

		w.send(usage, "c1", 4, 2*time.Minute)
		w.run(totals(1))
		w.command(verbs.Negative, totals(2), "reconcile") // the recomputation drops it too
		w.Wait(2 * time.Minute)
		w.command(verbs.CannotTell, totals(1), "reconcile", "MaxAhead")
	})
}

func TestRecomputationBeginsWhereTheApplicationBegan(t *testing.T) {
	inWorld(t, func(w *world) {
		from := topology.From(topology.Latest)
		w.send(usage, "c1", 100, 0)
		w.run(totals(1, from))
		w.send(usage, "c1", 2, -time.Hour)
		w.run(totals(1)) // as after `run --from latest`
		w.command(0, totals(1), "reconcile")
		w.command(0, totals(1, from), "explain totals c1", "1 changes")
		w.command(verbs.Negative, totals(2, from), "reconcile")
		w.truncate("usage", 1)
		w.command(verbs.Negative, totals(2, from), "reconcile")
	})
}

func TestCloseIdleExcusesTheValueOfAWindowOnlyAfterADrop(t *testing.T) {
	summed := func(factor int64) job {
		return func(b *topology.Builder) {
			sendFinals(b.Stream(usage).MapValues(func(n int64) int64 { return n * factor }).
				GroupByKey().Windowed(window.Tumbling(2*time.Second)).Reduce("sums", add))
		}
	}
	inWorld(t, func(w *world) {
		w.closeIdle = 3 * time.Second
		began := time.Now()
		w.send(usage, "c1", 1, 0)
		w.run(summed(1))
		w.command(verbs.Negative, summed(2), "reconcile --topic invoices")
		w.send(usage, "c1", 1, time.Until(began))
		w.run(summed(1))
		w.command(verbs.CannotTell, summed(1), "reconcile --topic invoices", "CloseIdle")
	})
}

func TestLateRecordsAreNoExcuseWithOrdered(t *testing.T) {
	withGrace := func(grace time.Duration) job {
		return func(b *topology.Builder) {
			apptest.Strict(b)
			sendFinals(b.Stream(usage).Repartition("again").GroupByKey().Windowed(hour.Grace(grace)).Reduce("hours", add))
		}
	}
	inWorld(t, func(w *world) {
		for _, at := range []time.Duration{-9, -7, -9, 0} {
			w.send(usage, "c1", 1, at*time.Hour)
		}
		w.run(withGrace(0))
		w.command(0, withGrace(0), "reconcile")
		w.command(verbs.Negative, withGrace(2*time.Hour), "reconcile --topic invoices")
	})
}

// The last record goes through a cycle, to tasks that have read all their sources by then.
func TestOrderedRecomputationLeavesNothingInFlight(t *testing.T) {
	wide := topology.NewTopic("wide", serde.String(), serde.Int64())
	declare := func(b *topology.Builder) {
		apptest.Strict(b)
		in := b.Stream(wide)
		moved := in.SelectKey(func(string, int64) string { return "a" }).Repartition("moved")
		in.Merge(moved).To(invoices)
	}
	inWorld(t, func(w *world) {
		for _, key := range []string{"b", "c", "d", "e"} {
			w.send(wide, key, 1, 0)
			w.run(declare)
			w.command(0, declare, "reconcile")
		}
	})
}
