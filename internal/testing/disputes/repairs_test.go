//go:build scenarios

package disputes

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// withBug adds, but halves an amount of 100.
func withBug(a, b int64) int64 {
	if b == 100 {
		b = 50
	}
	return a + b
}

func sendWindows(t hours) {
	t.Final().To(topology.NewTopic("invoices", window.KeySerde(serde.String(), hour), serde.Int64()))
}

func invoicing(add func(a, b int64) int64, send func(hours)) job {
	return func(b *topology.Builder) {
		apptest.Strict(b)
		send(b.Stream(usage).GroupByKey().Windowed(hour.Grace(0)).Reduce("hours", add))
	}
}

const (
	repair    = "backfill hours --send-past invoices --no-save --execute"
	firstHour = "explain hours c1 --since 1999-12-22T00:00:00Z --until 1999-12-22T01:00:00Z"
	wrongHour = "explain hours c1 --since 1999-12-22T05:00:00Z --until 1999-12-22T06:00:00Z"
)

// billWrongly sends a right invoice of 3 for the first hour, and one of 51 in place of 101.
func (w *world) billWrongly(send func(hours)) {
	for i, cents := range []int64{1, 1, 1} {
		w.send(usage, "c1", cents, -240*time.Hour+time.Duration(i)*time.Minute)
	}
	w.send(usage, "c1", 1, -237*time.Hour)
	w.send(usage, "c1", 1, -235*time.Hour)
	w.send(usage, "c1", 100, -235*time.Hour+time.Minute)
	w.send(usage, "c1", 1, -220*time.Hour)
	w.run(invoicing(withBug, send))
}

// beside runs a command that must succeed, beside an instance.
func (w *world) beside(declare job, line string, texts ...string) {
	w.T.Helper()
	instance := w.Start(w.builder(declare), w.config()).Ready()
	w.Wait(3 * time.Second)
	w.command(0, declare, line, texts...)
	w.Wait(3 * time.Second)
	w.OK(instance.Stop())
}

// repeatInvoice writes a record of the topic again, with another amount.
func (w *world) repeatInvoice(r *kgo.Record, cents int64) {
	again, err := invoices.Record("", cents)
	w.OK(err)
	again.Key, again.Timestamp = r.Key, r.Timestamp
	w.OK(w.Client.ProduceSync(w.T.Context(), again).FirstErr())
}

func (w *world) lastInvoice() *kgo.Record {
	all := w.Read("invoices")
	return all[len(all)-1]
}

func TestRepairedInvoiceIsConfirmed(t *testing.T) {
	for _, send := range []func(hours){sendWindows, sendFinals} {
		inWorld(t, func(w *world) {
			right := invoicing(add, send)
			w.billWrongly(send)
			w.beside(right, "backfill hours --no-save --execute")
			w.command(verbs.Negative, right, wrongHour, "sent 51, and the recomputation 101")

			w.beside(right, repair)
			w.command(0, right, wrongHour, "topic invoices has the same results")
			w.command(0, right, "reconcile", "1 rows do not count: a backfill has replaced them")
			w.command(verbs.Negative, invoicing(withBug, send), "reconcile --topic invoices", "51 101")

			w.repeatInvoice(w.lastInvoice(), 101)
			w.command(verbs.Negative, right, "reconcile", "another record has the same key and time")
			w.command(verbs.Negative, right, wrongHour, "sent 101, and the recomputation nothing")
		})
	}
}

func TestRepairedInvoiceEqualsTheBatch(t *testing.T) {
	inWorld(t, func(w *world) {
		right, file := invoicing(add, sendWindows), filepath.Join(w.T.TempDir(), "batch.csv")
		w.OK(os.WriteFile(file, []byte("key,start,value\nc1,1999-12-22T05:00:00Z,101\n"), 0o600))
		w.billWrongly(sendWindows)
		w.command(verbs.Negative, right, "reconcile --topic invoices --file "+file)
		w.beside(right, repair)
		w.command(0, right, "reconcile --topic invoices --file "+file)
	})
}

func TestOnlyABackfillReplacesAnInvoice(t *testing.T) {
	right := invoicing(add, sendWindows)
	inWorld(t, func(w *world) {
		w.billWrongly(sendWindows)
		w.repeatInvoice(w.lastInvoice(), 101)
		w.command(verbs.Negative, right, "reconcile --topic invoices", "51")
	})
	inWorld(t, func(w *world) {
		w.send(usage, "c1", 1, -3*time.Hour)
		w.send(usage, "c1", 100, -3*time.Hour)
		w.send(usage, "c1", 1, -time.Hour)
		w.run(invoicing(withBug, sendWindows))
		w.beside(right, repair)
		w.Wait(4 * time.Hour)
		w.send(usage, "c1", 7, -2*time.Hour) // its window is later than the backfill
		w.send(usage, "c1", 1, 0)
		w.run(right)
		w.command(0, right, "reconcile --topic invoices")
		later := w.lastInvoice()
		w.repeatInvoice(later, 5)
		w.repeatInvoice(later, 7)
		w.command(verbs.Negative, right, "reconcile --topic invoices", "another record has the same key and time")
	})
}

func TestWindowThatARepairHasKeptIsNotCalledWrong(t *testing.T) {
	inWorld(t, func(w *world) {
		right := invoicing(add, sendWindows)
		w.billWrongly(sendWindows)
		w.truncate("usage", 2)
		w.beside(right, repair)
		w.command(verbs.CannotTell, right, "reconcile", "retention has removed records of usage",
			"--since 1999-12-22T01:00:0")
		w.command(verbs.CannotTell, right, firstHour, "the application has 3", "retention has removed records of usage")
		w.command(0, right, "reconcile --since 1999-12-22T01:00:00Z")
		w.command(0, right, wrongHour)
		w.command(verbs.Negative, invoicing(withBug, sendWindows), "reconcile")
	})
}

// 0.4.0 has begun with `run --from latest` on an empty topic, and has not noted where that was.
func TestStartPositionOfAnEarlierRunRefusesNoBackfill(t *testing.T) {
	inWorld(t, func(w *world) {
		buggy := totals(2, topology.From(topology.Latest))
		w.run(buggy)
		w.send(usage, "c1", 1, 0)
		w.run(buggy)

		committed, err := w.Admin.FetchOffsets(w.T.Context(), "app")
		w.OK(err)
		at := committed["usage"][0].Offset
		own := exactlyonce.SplitMetadata(at.Metadata)
		m, err := meta.DecodeMeta(own)
		w.OK(err)
		m.Source.Began = meta.Number{}
		at.Metadata = m.Encode() + at.Metadata[len(own):]
		w.OK(w.Admin.CommitAllOffsets(w.T.Context(), "app", kadm.Offsets{"usage": {0: at}}))

		w.command(verbs.CannotTell, totals(1), "reconcile", "may not have begun at the first record of usage")
		w.command(0, totals(1), "backfill totals --no-save")
	})
}
