package topologytest_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// stateOf reads a day of records in four partitions, one every four minutes in each. The last
// partition has the records of the time before, too, as long as lag. stateOf returns how many
// entries all stores had together, on average over the records.
func stateOf(t *testing.T, seed int, lag time.Duration, waits bool) float64 {
	t.Helper()
	const partitions, day = 4, 24 * time.Hour
	var d *topologytest.Driver
	entries, records := 0.0, 0.0
	b := topology.NewUnordered()
	b.Stream(sales).Peek(func(_, _ string) { entries, records = entries+float64(d.Entries()), records+1 }).
		GroupBy(region).Windowed(window.Tumbling(20 * time.Minute)).Count("w").Final().
		ByKey(func(window.Key[string], int64) string { return "" }).To(results)
	top, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d = topologytest.New(t, top, topologytest.Partitions(partitions), topologytest.RandomSpeeds(uint64(seed)))
	if !waits {
		d.NeverWait()
	}
	r := rand.New(rand.NewPCG(uint64(seed), 2))
	for p := range partitions {
		at, c := day, customer(r, p, partitions)
		if p == partitions-1 {
			at -= lag
		}
		for ; at < 2*day; at += 4 * time.Minute {
			d.Input(sales).SendAt(d.At(at), c, fmt.Sprintf("%d-%v id", p, at)) // each record has its own region
		}
	}
	d.CatchUpAt(8)
	if late := d.Drops(processor.Late, processor.Expired); len(late) > 0 {
		t.Errorf("seed %d: %d records are late, the first is %+v", seed, len(late), late[0])
	}
	return entries / records
}

// The tasks before a repartition topic wait for the slowest one. Otherwise the state behind the
// topic would grow by everything that the others read while a partition lags.
func TestStateStaysSmallWhileAPartitionLags(t *testing.T) {
	const lag = 24 * time.Hour
	var aligned, lagging, withoutWaiting float64
	for seed := range 4 {
		aligned += stateOf(t, seed, 0, true)
		lagging += stateOf(t, seed, lag, true)
		withoutWaiting += stateOf(t, seed, lag, false)
	}
	if lagging > 2*aligned {
		t.Errorf("the state is %.1f times as large while a partition lags", lagging/aligned)
	}
	if withoutWaiting < 2*aligned {
		t.Errorf("the state is only %.1f times as large if nobody waits: the test proves nothing", withoutWaiting/aligned)
	}
}
