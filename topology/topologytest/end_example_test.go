package topologytest_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// hourlyTakings sends the sum of each shop's tickets when an hour is over.
func hourlyTakings() (*topology.Topology, error) {
	b := topology.NewUnordered()
	b.Stream(tickets).
		GroupByKey().
		Windowed(window.Tumbling(time.Hour)).
		Reduce("hourly", func(sum, cents int64) int64 { return sum + cents }).
		Final().
		ByKey(func(_ window.Key[string], sum int64) int64 { return sum }).
		To(takings)
	return b.Build()
}

// Close the last windows of all partitions.
func ExampleDriver_End() {
	top, err := hourlyTakings()
	d := topologytest.Must(top, err, topologytest.Partitions(4))
	in, out := d.Input(tickets), d.Output(takings)
	in.Send("bonn", 100)
	in.Send("kiel", 30)
	in.Send("bonn", 50)
	fmt.Println(out.Map())

	d.End()
	fmt.Println(out.Map())
	// Output:
	// map[]
	// map[bonn:150 kiel:30]
}

// Check that a result comes when it is due, and no earlier.
func ExampleDriver_AdvanceEventTime() {
	d := topologytest.Must(hourlyTakings())
	in, out := d.Input(tickets), d.Output(takings)
	in.Send("bonn", 100)

	d.AdvanceEventTime(d.At(59 * time.Minute))
	fmt.Println(out.Map())
	d.AdvanceEventTime(d.At(time.Hour))
	fmt.Println(out.Map())
	// Output:
	// map[]
	// map[bonn:100]
}
