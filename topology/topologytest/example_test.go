package topologytest_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var (
	tickets = topology.NewTopic("tickets", serde.String(), serde.Int64()) // cents, by shop
	takings = topology.NewTopic("takings", serde.String(), serde.Int64())
)

// addUp adds up the tickets of each shop.
func addUp(opts ...topology.StateOption) (*topology.Topology, error) {
	b := topology.NewUnordered()
	b.Stream(tickets).
		GroupByKey().
		Reduce("takings", store.FiniteKeys(100), func(sum, cents int64) int64 { return sum + cents }, opts...).
		To(takings)
	return b.Build()
}

// Lose a transaction and a process. No ticket is lost or counted twice.
func Example() {
	top, err := addUp()
	d := topologytest.Must(top, err, topologytest.Partitions(4), topologytest.ManualCommit())
	in, out := d.Input(tickets), d.Output(takings)
	in.Send("bonn", 100)
	d.Commit()
	in.Send("bonn", 50)
	fmt.Println(out.Map())

	d.Abort() // the second ticket is processed again, but counts once
	d.Crash() // the local store lacks the last commit, the changelog has it
	in.Send("bonn", 7)
	fmt.Println(out.Map())
	// Output:
	// map[bonn:150]
	// map[bonn:157]
}

// Start the next version of an application with the state of the present one. Run would refuse to
// start this version, because a store has a new name.
func ExampleDriver_Upgrade() {
	d := topologytest.Must(addUp())
	d.Input(tickets).Send("bonn", 100)

	b := topology.NewUnordered()
	b.Stream(tickets).GroupByKey().
		Reduce("revenue", store.FiniteKeys(100), func(a, b int64) int64 { return a + b }).
		To(takings)
	next, err := b.Build()
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("refused:", d.Upgrade(next) != nil)
	// Output: refused: true
}

// Let the wall clock close a window, as an application with kolk.Config.CloseIdle does.
func ExampleDriver_Advance() {
	b := topology.NewUnordered()
	b.Stream(tickets).
		GroupByKey().
		Windowed(window.Tumbling(time.Hour)).
		Count("tickets-per-hour").
		Final().
		ByKey(func(_ window.Key[string], n int64) int64 { return n }).
		To(takings)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.CloseIdle(time.Minute))
	d.Input(tickets).Send("bonn", 100)
	fmt.Println(d.Output(takings).Map())
	d.Advance(2 * time.Hour)
	fmt.Println(d.Output(takings).Map())
	// Output:
	// map[]
	// map[bonn:1]
}

// Send a record that cannot be decoded, and look why it was dropped.
func ExampleDriver_Drops() {
	b := topology.NewUnordered()
	b.Stream(tickets, topology.OnError(topology.Skip)).To(takings)

	d := topologytest.Must(b.Build())
	d.Input(tickets).SendBytes([]byte("bonn"), []byte("no number"))
	for _, x := range d.Drops(processor.Skipped) {
		fmt.Printf("%s %s: %s\n", x.Key, x.Value, x.Reason)
	}
	// Output: bonn no number: skipped
}
