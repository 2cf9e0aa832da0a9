package topologytest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// stamps has event times in ms as its values.
var stamps = topology.NewTopic("stamps", serde.String(), serde.Int64()).
	TimedBy(func(_ string, ms int64) time.Time { return time.UnixMilli(ms) })

// lastStamps returns a driver that sorts stamps, and keeps the last one of each key.
func lastStamps(b *testing.B, opts ...topologytest.Option) (*topologytest.Driver, store.KeyValueReader[string, int64]) {
	top := topology.New()
	last := top.Stream(stamps).GroupByKey().
		Reduce("last", store.FiniteKeys(100_000), func(_, ms int64) int64 { return ms }).Store()
	built, err := top.Build()
	if err != nil {
		b.Fatal(err)
	}
	d := topologytest.New(b, built, opts...)
	return d, d.Store(last)
}

func sendStamp(b *testing.B, d *topologytest.Driver, key string, ms int) {
	if _, err := d.Send(b.Context(), stamps, key, d.At(0).UnixMilli()+int64(ms)); err != nil {
		b.Fatal(err)
	}
}

// The time for a record must not grow with their number.
func BenchmarkSendAndCatchUp(b *testing.B) {
	for name, opts := range map[string][]topologytest.Option{"plain": nil, "speeds": {topologytest.RandomSpeeds(1)}} {
		for _, records := range []int{2000, 20_000} {
			b.Run(fmt.Sprint(name, "/", records), func(b *testing.B) {
				for b.Loop() {
					d, _ := lastStamps(b, opts...)
					for i := range records {
						sendStamp(b, d, fmt.Sprint(i), i)
					}
					d.CatchUp()
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*records), "ns/record")
			})
		}
	}
}

func BenchmarkChangeOfAWatchedKey(b *testing.B) {
	d, last := lastStamps(b)
	changes := 0
	for _, err := range store.Watch(b.Context(), last, "key") {
		if err != nil {
			b.Fatal(err)
		}
		if changes == b.N {
			break
		}
		changes++
		sendStamp(b, d, "key", changes)
	}
}
