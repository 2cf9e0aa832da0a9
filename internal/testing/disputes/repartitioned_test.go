//go:build scenarios

package disputes

import (
	"sync"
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
		sorted.Process("watch", func() *watch { return &watch{after: 5 * time.Second} }, deadlines).
			GroupByKey().Count("outages", few)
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

// The second quiet record waits in InOrder when the pause begins. The pause waits for MaxIdle, and
// so outlasts the time after which a clock is nudged.
func TestLongPauseOfABackfillNudgesNoClockOfTheRecomputation(t *testing.T) {
	inTwoPartitions(t, func(w *world) {
		w.maxDelay, w.closeIdle = 10*time.Second, 15*time.Second
		w.send(prices, quiet, 1, -time.Minute)
		w.send(prices, busy, 1, -time.Minute)
		w.serve(repartitionedMetering(1), func() {
			w.send(usage, quiet, 99, 0)
			var traffic sync.WaitGroup
			defer traffic.Wait()
			traffic.Go(func() {
				for i := range int64(80) {
					<-time.After(time.Second)
					w.send(usage, busy, i, 0)
				}
			})
			w.Wait(35 * time.Second)
			w.send(usage, quiet, 100, 0)
			w.Wait(11 * time.Second)
			w.command(0, repartitionedMetering(1), "backfill outages --no-save --execute").Lacks("has failed")
		})
	})
}
