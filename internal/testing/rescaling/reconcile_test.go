//go:build scenarios

package rescaling

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

// The stream has expired the rows, and its offsets belong to another task after the deploy.
func TestReconcileExcusesRowsThatExpiredBeforeARepartitionWasInserted(t *testing.T) {
	join := func(b *topology.Builder, s stream) {
		s.JoinTable(b.Table("rows", rows, store.TTL(time.Minute)), func(_, _ string) int64 { return 1 }).To(out)
	}
	inWorld(t, 2, func(w *world) {
		r := w.start("app", func(b *topology.Builder) { join(b, b.Stream(in)) }).Ready()
		w.setRows("row")
		w.rounds(4)
		w.OK(r.Stop())
		after := func(b *topology.Builder) { join(b, b.Stream(in).Repartition("keys")) }
		w.command(verbs.CannotTell, after, "reconcile --store rows")
	})
}
