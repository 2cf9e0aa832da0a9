package manual

import (
	"fmt"

	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_keys() {
	users := topology.JSONTopic[string]("users")
	b := topology.New()
	all := b.Stream(users)
	all.To(topology.JSONTopic[string]("java"))
	all.To(topology.JSONTopic[string]("python").PartitionedAs(topology.Librdkafka))

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Partitions(6))
	d.Input(users).Send("ann", "Oslo")
	fmt.Println(d.Records("java")[0].Partition, d.Records("python")[0].Partition)
	// Output:
	// 2 3
}
