//go:build scenarios

package disputes

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
)

// save creates a savepoint, and returns its directory.
func (w *world) save(declare job) string {
	dir := w.T.TempDir()
	w.command(0, declare, "savepoint create --execute "+dir)
	w.Wait(time.Second)
	return dir
}

func TestOnlyAReplaySinceTheStartExcusesATotal(t *testing.T) {
	const replay, dismiss = "dlq replay --execute", "dlq dismiss dead/0@0 --execute"
	right, wrong := byCustomer(0, 1, true), byCustomer(0, 2, true)
	for _, c := range []struct {
		before, after string // the savepoint
		code          int
	}{
		{dismiss, "dlq list", verbs.Negative},
		{"dlq list", dismiss, verbs.Negative},
		{replay, "dlq list", verbs.Negative},
		{"dlq list", replay, verbs.CannotTell},
	} {
		t.Run(c.before+", "+c.after, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.onError = topology.DeadLetter("dead")
				w.send(usage, "shop", 11, -2*time.Second)
				w.send(usage, "shop", 21, -time.Second)
				w.run(byCustomer(21, 1, true))
				w.beside(right, c.before)
				dir := w.save(right)
				w.send(usage, "shop", 31, 0)
				w.beside(right, c.after)
				line := "reconcile --store totals --start " + dir
				w.command(c.code, wrong, line)

				w.Fake.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "app-replayed-topic",
					Err: kerr.TopicAuthorizationFailed, Count: -1})
				w.command(verbs.CannotTell, wrong, line, "may have been replayed")
			})
		})
	}
}

func TestCorrectionOfAWindowBeforeTheStartIsNoDifference(t *testing.T) {
	for _, send := range []func(hours){sendWindows, sendFinals, sendUpdates} {
		inWorld(t, func(w *world) {
			right := invoicing(add, send)
			w.billWrongly(send)
			line := "reconcile --start " + w.save(right)
			w.beside(right, repair)
			w.command(verbs.CannotTell, right, line, "a backfill since the savepoint")

			w.send(usage, "c1", 100, -220*time.Hour+time.Minute)
			w.send(usage, "c1", 1, -210*time.Hour)
			w.run(invoicing(withBug, send))
			w.command(verbs.Negative, right, line+" --topic invoices", "101 51")
		})
	}
}

func TestBackfillAfterARestoreAsksForALaterSavepoint(t *testing.T) {
	inWorld(t, func(w *world) {
		right := invoicing(add, sendWindows)
		w.billWrongly(sendWindows)
		dir := w.save(right)
		w.command(0, right, "savepoint restore --replace --execute "+dir)
		w.run(right)
		w.command(verbs.Negative, right, "backfill hours --start "+dir, "right values", "a savepoint from after the restore")
		w.command(0, right, "backfill hours --start "+w.save(right))
	})
}
