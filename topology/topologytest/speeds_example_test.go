package topologytest_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// Machines send reports, and the reports are grouped by hall. The number of reports per hall in
// five minutes does not depend on the order in which partitions are read. But the last report of a
// hall does: behind the repartition topic, it is the one that was read last.
func ExampleRandomSpeeds() {
	reports := topology.NewTopic("reports", serde.String(), serde.String())
	counts := topology.NewTopic("counts", serde.String(), serde.Int64())
	last := topology.NewTopic("last", serde.String(), serde.String())

	b := topology.NewUnordered()
	halls := b.Stream(reports).GroupBy(func(_, report string) string { return strings.Fields(report)[0] })
	halls.Windowed(window.Tumbling(5 * time.Minute)).Count("counts").Final().ByKey(func(_ window.Key[string], n int64) int64 { return n }).To(counts)
	halls.Reduce("last", store.FiniteKeys(10), func(_, report string) string { return report }).To(last)
	top, err := b.Build()
	if err != nil {
		fmt.Println(err)
		return
	}

	countsSeen, lastSeen := make(map[string]bool), make(map[string]bool)
	for seed := range uint64(20) {
		d := topologytest.Must(top, err, topologytest.Partitions(4), topologytest.RandomSpeeds(seed))
		in := d.Input(reports)
		for i := range 40 { // written before the application starts
			in.SendAt(d.At(time.Duration(i)*10*time.Second), fmt.Sprint("machine", i%8), fmt.Sprint("hall1 report", i))
		}
		d.CatchUp()
		countsSeen[fmt.Sprint(d.Output(counts).Take())] = true
		rows := d.Output(last).Take()
		lastSeen[rows[len(rows)-1].Value] = true
	}
	fmt.Println("counts depend on the order of reading:", len(countsSeen) > 1)
	fmt.Println("last reports depend on the order of reading:", len(lastSeen) > 1)
	// Output:
	// counts depend on the order of reading: false
	// last reports depend on the order of reading: true
}
