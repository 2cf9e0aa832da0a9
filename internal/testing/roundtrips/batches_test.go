//go:build scenarios

package roundtrips

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/topology"
)

// largeRecords is a service that gets records which do not compress, a second after its start.
type largeRecords struct {
	partitions           int32
	memory               int64
	roundTrip            time.Duration
	bytes, rate, records int
}

// delays returns the time from each input to its committed result, in the order of the input.
func (l largeRecords) delays(t *testing.T) (all []time.Duration) {
	apptest.Run(t, map[string]int32{"events": l.partitions, "totals": 1}, func(w *apptest.World) {
		w.WrapConn = apptest.Link{RoundTrip: l.roundTrip, Write: 2 * ms}.Wrap
		b, config := topology.NewUnordered(), w.Config("app")
		b.Stream(events).MapValues(func(string) int64 { return 1 }).To(totals)
		config.Memory = l.memory
		w.Start(b, config).Ready()
		w.Wait(time.Second)
		value := make([]byte, l.bytes)
		rand.NewChaCha8([32]byte{}).Read(value)
		for _, r := range exchange(w, l.records, time.Second/time.Duration(l.rate), value) {
			all = append(all, r.delay)
		}
	})
	return all
}

// The first fetch asks each partition for 11 kB, and the broker remembers that. Records
// come faster than round trips, so one for each fetch is not enough.
func TestFirstFetchLimitDoesNotHoldUpLargerBatches(t *testing.T) {
	delays := largeRecords{partitions: 96, memory: 256 << 20, roundTrip: 20 * ms, bytes: 16_000, rate: 200,
		records: 300}.delays(t)
	if longest := slices.Max(delays); longest > 350*ms {
		t.Errorf("a result has taken %v, want one interval and two commits at most", longest)
	}
}

// Each record is larger than its partition's share of a fetch, so each needs a fetch of its own.
func TestSleepDoesNotHoldUpVeryLargeBatches(t *testing.T) {
	delays := largeRecords{partitions: 64, memory: 64 << 20, roundTrip: 2 * ms, bytes: 150_000, rate: 80,
		records: 240}.delays(t)
	if longest := slices.Max(delays); longest > 150*ms {
		t.Errorf("a result has taken %v, want one interval and a commit at most", longest)
	}
}
