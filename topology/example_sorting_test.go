package topology_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// Two services write the steps of an order, and the later step reaches Kafka first.
func ExampleTopic_TimedByTimestamp() {
	steps := topology.JSONTopic[string]("steps").TimedByTimestamp()
	states := topology.JSONTopic[string]("states")

	b := topology.New()
	b.Stream(steps).ToTable("states", store.FiniteKeys(1000)).To(states)

	d := topologytest.Must(b.Build())
	d.Input(steps).SendAt(d.At(time.Second), "o1", "accepted")
	d.Input(steps).SendAt(d.At(0), "o1", "placed")
	fmt.Println(d.Output(states).Map())
	// Output: map[o1:accepted]
}

// One service writes all steps in their order, so they need no topic that sorts them.
func ExampleTopic_InLogOrder() {
	steps := topology.JSONTopic[string]("steps").TimedByTimestamp()
	for _, topic := range []topology.Topic[string, string]{steps, steps.InLogOrder()} {
		b := topology.New()
		b.Stream(topic).ToTable("states", store.FiniteKeys(1000))
		top, err := b.Build()
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(top.Topics("shop").Internal)
	}
	// Output:
	// [shop-dropped-topic shop-steps-sorted-repartition]
	// [shop-dropped-topic]
}

// A sum is the same in any order, so its records need not wait to be sorted.
func ExampleAnyOrder() {
	payments := topology.JSONTopic[int]("payments").TimedByTimestamp()
	totals := topology.JSONTopic[int]("totals")

	b := topology.New()
	b.Stream(payments).
		GroupByKey(topology.AnyOrder()).
		Reduce("totals", store.FiniteKeys(1000), func(total, cents int) int { return total + cents }).
		To(totals)

	d := topologytest.Must(b.Build())
	d.Input(payments).SendAt(d.At(time.Second), "ann", 250)
	d.Input(payments).SendAt(d.At(0), "ann", 100)
	fmt.Println(d.Output(totals).Map())
	// Output: map[ann:350]
}

// As in Kafka Streams, the record that arrives last wins, whatever its time.
func ExampleNewUnordered() {
	steps := topology.JSONTopic[string]("steps").TimedByTimestamp()
	states := topology.JSONTopic[string]("states")

	b := topology.NewUnordered()
	b.Stream(steps).ToTable("states", store.FiniteKeys(1000)).To(states)

	d := topologytest.Must(b.Build())
	d.Input(steps).SendAt(d.At(time.Second), "o1", "accepted")
	d.Input(steps).SendAt(d.At(0), "o1", "placed")
	fmt.Println(d.Output(states).Map())
	// Output: map[o1:placed]
}
