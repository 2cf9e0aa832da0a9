//go:build scenarios

package disputes

import (
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/tools/verbs"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// repartitionedMetering has the shape of examples/devices after its input has grown.
func repartitionedMetering(factor int64) job {
	return func(b *topology.Builder) {
		sorted := b.Stream(usage).Repartition("usage").
			Deduplicate("seen", 10*time.Second, func(_ string, n int64) int64 { return n }).
			JoinAsOf(b.VersionedTable("prices", prices, few, time.Hour), multiply).
			InOrder("sorted", 10*time.Second)
		sendFinals(sorted.Map(func(_ string, n int64) (string, int64) { return "site", n * factor }).GroupByKey().
			Windowed(window.Tumbling(10*time.Second).Grace(time.Second)).Reduce("energy", add))
	}
}

func TestLateRecordBehindARepartitionIsNoExcuse(t *testing.T) {
	inTwoPartitions(t, func(w *world) {
		w.maxDelay, w.closeIdle = 2*time.Second, 25*time.Second
		w.send(prices, quiet, 1, -time.Minute)
		w.send(prices, busy, 1, -time.Minute)
		w.serve(repartitionedMetering(1), func() {
			w.send(usage, busy, 300, 0)
			w.send(usage, busy, 400, -time.Hour)
			w.traffic()
		})
		w.command(0, repartitionedMetering(1), "reconcile")
		w.command(verbs.Negative, repartitionedMetering(2), "reconcile --topic invoices").Lacks("unknown")
	})
}
