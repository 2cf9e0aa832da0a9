package topology_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// However fast the tasks read a backlog, each order gets the price of its time.
func ExampleNewStrict_backlog() {
	prices := topology.NewTopic("prices", serde.String(), serde.String())
	orders := topology.NewTopic("orders", serde.String(), serde.String())
	bills := topology.NewTopic("bills", serde.String(), serde.String())

	b := topology.NewStrict(0)
	b.Stream(orders).SelectKey(func(_, product string) string { return product }).Repartition("by-product").
		JoinTable(b.Table("prices", prices, store.FiniteKeys(1000)), func(_, price string) string { return price }).
		To(bills)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Partitions(3), topologytest.RandomSpeeds(1))
	d.Input(prices).SendAt(d.At(0), "tea", "2.00")
	d.Input(orders).SendAt(d.At(time.Minute), "o1", "tea")
	d.Input(prices).SendAt(d.At(time.Hour), "tea", "2.50")
	d.CatchUp()
	fmt.Println(d.Output(bills).Map())
	// Output: map[tea:2.00]
}

// The names were loaded today, and a visit of yesterday still finds its name.
func ExampleTopic_LoadFirst() {
	names := topology.NewTopic("names", serde.String(), serde.String()).LoadFirst()
	visits := topology.NewTopic("visits", serde.String(), serde.String())
	seen := topology.NewTopic("seen", serde.String(), serde.String())

	b := topology.NewUnordered()
	known := b.Table("names", names, store.FiniteKeys(1000))
	b.Stream(visits).JoinTable(known, func(page, name string) string { return name + " at " + page }).To(seen)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.RandomSpeeds(1))
	d.Input(visits).SendAt(d.At(-24*time.Hour), "u1", "/cart")
	d.Input(names).SendAt(d.At(0), "u1", "Anna")
	d.CatchUp()
	fmt.Println(d.Output(seen).Map())
	// Output: map[u1:Anna at /cart]
}

// An order waits for a price that is still on its way to Kafka.
func ExampleNewStrict() {
	prices := topology.NewTopic("prices", serde.String(), serde.String())
	orders := topology.NewTopic("orders", serde.String(), serde.String())
	bills := topology.NewTopic("bills", serde.String(), serde.String())

	b := topology.NewStrict(2 * time.Second) // the longest time from an event until its record is in Kafka
	b.Stream(orders).
		JoinTable(b.Table("prices", prices, store.FiniteKeys(1000)), func(_, price string) string { return price }).
		To(bills)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.MaxIdle(2*time.Second))
	d.Input(prices).SendAt(d.At(0), "tea", "2.00")
	d.Input(orders).SendAt(d.At(10*time.Second), "tea", "a cup")
	d.Advance(time.Second)
	d.Input(prices).SendAt(d.At(9*time.Second), "tea", "2.50") // it reaches Kafka after the order
	d.Advance(5 * time.Second)
	fmt.Println(d.Output(bills).Map())
	// Output: map[tea:2.50]
}
