package topology_test

import (
	"fmt"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// The keys of one topic are JSON strings, and those of the other are plain text.
func ExampleTopic_Repartitioned() {
	names := topology.NewTopic("names", serde.JSON[string](), serde.String()).Repartitioned()
	visits := topology.NewTopic("visits", serde.String(), serde.String())
	seen := topology.NewTopic("seen", serde.String(), serde.String())

	b := topology.NewUnordered()
	known := b.Table("names", names, store.FiniteKeys(1000))
	b.Stream(visits).JoinTable(known, func(page, name string) string { return name + " at " + page }).To(seen)

	d := topologytest.Must(b.Build())
	d.Input(names).Send("u1", "Anna")
	d.Input(visits).Send("u1", "/cart")
	fmt.Println(d.Output(seen).Map())
	// Output: map[u1:Anna at /cart]
}

// A client on librdkafka writes the names, and a join by foreign key finds them.
func ExampleTopic_PartitionedAs() {
	names := topology.NewTopic("names", serde.String(), serde.String()).PartitionedAs(topology.Librdkafka)
	drivers := topology.NewTopic("drivers", serde.String(), serde.String())
	cars := topology.NewTopic("cars", serde.String(), serde.String())

	b, keys := topology.NewUnordered(), store.FiniteKeys(1000)
	b.Table("drivers", drivers, keys).JoinForeign("named", b.Table("names", names, keys),
		func(_, user string) (string, bool) { return user, true },
		func(_, name string) string { return name },
	).To(cars)

	d := topologytest.Must(b.Build())
	d.Input(names).Send("u1", "Anna")
	d.Input(drivers).Send("van", "u1")
	fmt.Println(d.Output(cars).Map())
	// Output: map[van:Anna]
}

func ExampleStream_RepartitionAs() {
	orders := topology.NewTopic("orders", serde.String(), serde.String()).PartitionedAs(topology.Librdkafka)
	counts := topology.NewTopic("counts", serde.String(), serde.Int64())

	b, keys := topology.NewUnordered(), store.FiniteKeys(1000)
	b.Stream(orders).GroupByKey().Count("counts", keys).To(counts)
	before, err := b.Build()
	d := topologytest.Must(before, err, topologytest.Partitions(4))
	d.Input(orders).Send("ann", "tea")

	// The next build sends each key to the partition that has its count.
	b = topology.NewUnordered()
	b.Stream(orders).RepartitionAs("orders", topology.Librdkafka, topology.Partitions(4)).
		GroupByKey().Count("counts", keys).To(counts)
	after, _ := b.Build()
	fmt.Println(d.Upgrade(after))
	d.Input(orders).Send("ann", "jam")
	fmt.Println(d.Output(counts).Map())
	// Output:
	// <nil>
	// map[ann:2]
}
