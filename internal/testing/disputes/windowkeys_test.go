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

func sendJSON(t hours) {
	t.Final().To(topology.NewTopic("invoices", window.JSONKeySerde[string](), serde.Int64()))
}

func TestPeriodSelectsWindowsInJSONKeys(t *testing.T) {
	inWorld(t, func(w *world) {
		const line = "reconcile --topic invoices "
		right := invoicing(add, sendJSON)
		w.billWrongly(sendJSON)
		w.command(verbs.Negative, right, line+"--until 1999-12-22T06:00:00Z", "different 2 0 0 1")
		w.command(verbs.Negative, right, line+"--since 1999-12-22T05:00:00Z", "different 0 0 0 1")
		w.command(0, right, line+"--since 1999-12-22T03:00:00Z --until 1999-12-22T05:00:00Z", "equal 1 0 0 0")
	})
}

func TestPeriodSelectsUpdatesOfWindowsInJSONKeys(t *testing.T) {
	send := func(t hours) { t.To(topology.NewTopic("invoices", window.JSONKeySerde[string](), serde.Int64())) }
	const period = "reconcile --since 1999-12-22T00:00:00Z --until 1999-12-22T01:00:00Z"
	inWorld(t, func(w *world) {
		w.maxDelay = time.Millisecond
		w.bill(billing(prices, 1, send), -300*time.Hour)
		w.command(0, billing(prices, 1, send), period, "topic invoices equal 1 0 0 0 0")
		w.command(verbs.Negative, billing(prices, 50, send), period, "topic invoices different 0 0 0 1 0", "600 12")
	})
}

// The bug loses the last record of two windows, so their right results have later times.
func TestCorrectionWithAnotherTimeReplacesTheResultOfItsWindow(t *testing.T) {
	losing := func(lost int64) job {
		return func(b *topology.Builder) {
			apptest.Strict(b)
			sendJSON(b.Stream(usage).Filter(func(_ string, n int64) bool { return n != lost }).
				GroupByKey().Windowed(hour.Grace(0)).Reduce("hours", add))
		}
	}
	inWorld(t, func(w *world) {
		for _, start := range []time.Duration{-240 * time.Hour, -235 * time.Hour} {
			w.send(usage, "c1", 1, start)
			w.send(usage, "c1", 100, start+time.Minute)
		}
		w.send(usage, "c1", 1, -220*time.Hour)
		w.run(losing(100))
		w.truncate("usage", 1)
		right := losing(0)
		const kept = "Results in invoices that were kept, although the recomputation differs: 1."
		w.beside(right, repair, "Records sent to invoices: 1. "+kept+" The stores are replaced")
		w.beside(right, repair, "Records sent to invoices: 0. "+kept+" The stores are replaced")
		w.command(0, right, "reconcile --since 1999-12-22T01:00:00Z", "1 rows do not count: a backfill has replaced them")
	})
}

func TestPreviewLeavesTheKeptWindowsOut(t *testing.T) {
	inWorld(t, func(w *world) {
		const line = "backfill hours --send-past invoices"
		right := invoicing(add, sendJSON)
		w.billWrongly(sendJSON)
		w.command(0, right, line, "--topic invoices --show 0`")
		w.truncate("usage", 2)
		w.command(0, right, line, "--topic invoices --show 0 --since 1999-12-22T01:00:00Z`")
	})
}

func TestBackfillThatWouldKeepAllWindowsIsRefused(t *testing.T) {
	inWorld(t, func(w *world) {
		w.send(prices, "tea", 2, -9*time.Hour)
		w.send(prices, "tea", 3, -8*time.Hour)
		w.send(usage, "tea", 1, -5*time.Hour)
		w.send(prices, "gum", 1, -30*time.Minute)
		w.send(usage, "tea", 1, -20*time.Minute)
		w.run(billingInOrder(2))
		w.compactFirst()
		w.command(verbs.Negative, billingInOrder(1), repair, "compaction may have removed records of prices",
			"all windows of hours would be kept")
	})
}
