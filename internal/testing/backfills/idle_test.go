//go:build scenarios

package backfills

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
)

// keyOfPartition returns a key that the producer puts into a partition of the topic usage.
func keyOfPartition(p int) []byte {
	for i := 0; ; i++ {
		r := &kgo.Record{Key: fmt.Append(nil, "c", i)}
		if kgo.StickyKeyPartitioner(nil).ForTopic("usage").Partition(r, 2) == p {
			return r.Key
		}
	}
}

// Two partitions are hours apart, which does no harm until new windows make them meet. The idle one
// then takes the time of the other, so its next record is late, although it is in order.
func TestBackfillCountsWhatNewWindowsHaveDroppedForAnIdlePartition(t *testing.T) {
	hours := added(func(b build, in topology.Stream[string, int64]) {
		in.GroupBy(func(string, int64) string { return "all" }).Windowed(hourly).Count("hours").
			Final().To(windowed[int64](b, ".finals"))
	})
	inWorld(t, "hours", hours, func(w *world) {
		start := w.now.Truncate(time.Hour)
		send := func(partition int, after time.Duration) {
			w.SendAtOnce(&kgo.Record{Topic: "usage", Key: keyOfPartition(partition), Value: []byte("1"),
				Timestamp: start.Add(after)})
			w.Wait(30 * time.Second)
		}
		w.deploy(true)
		send(0, time.Minute)
		w.stop()

		var late atomic.Int32
		c := w.config()
		c.Hooks = &kolk.Hooks{OnDrop: func(d kolk.Drop) {
			if d.Reason == processor.Late {
				late.Add(1)
			}
		}}
		w.add(c, false)
		send(1, 3*time.Hour)
		send(0, 2*time.Minute)
		if n := late.Load(); n != 1 {
			w.T.Fatalf("%d records were late, want 1", n)
		}

		w.exits(0, execute+"hours --send-past app.finals")
		if finals := w.rows("app.finals"); !slices.Equal(slices.Collect(maps.Values(finals)), []string{"2"}) {
			w.T.Errorf("the final results are %v, want one of 2", finals)
		}
	})
}
