package manual

import (
	"fmt"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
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
	fmt.Println("Java:", d.Records("java")[0].Partition, "Python:", d.Records("python")[0].Partition)
	// Output:
	// Java: 2 Python: 3
}

func Example_keysRepartitioned() {
	orders := topology.JSONTopic[string]("orders").Repartitioned()                    // written by Java
	cities := topology.JSONTopic[string]("cities").PartitionedAs(topology.Librdkafka) // written by Python
	parcels := topology.JSONTopic[string]("parcels")
	b := topology.New()
	table := b.Table("cities", cities, store.FiniteKeys(1000))
	b.Stream(orders).JoinTable(table, func(item, city string) string { return item + " to " + city }).To(parcels)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Partitions(6))
	d.Input(cities).Send("ann", "Oslo") // partition 3
	d.Input(orders).Send("ann", "tea")  // partition 2
	fmt.Println(d.Output(parcels).Map())
	// Output:
	// map[ann:tea to Oslo]
}

// The page's advice: with this partitioner, a new repartition topic keeps each key with its state.
func TestKeysOfLibrdkafkaKeepTheirStateWithRepartitionAs(t *testing.T) {
	orders := topology.JSONTopic[string]("orders").PartitionedAs(topology.Librdkafka)
	counts := topology.NewTopic("counts", serde.String(), serde.Int64())
	build := func(repartitions bool) *topology.Topology {
		b := topology.New()
		stream := b.Stream(orders)
		if repartitions {
			stream = stream.RepartitionAs("orders", topology.Librdkafka, topology.Partitions(4))
		}
		stream.GroupByKey().Count("counts", store.FiniteKeys(1000)).To(counts)
		top, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return top
	}
	d := topologytest.New(t, build(false), topologytest.Partitions(4))
	send := func() {
		for i := range 20 {
			d.Input(orders).Send(fmt.Sprint("customer", i), "tea")
		}
	}
	send()
	if err := d.Upgrade(build(true)); err != nil {
		t.Fatal(err)
	}
	send()
	got := d.Output(counts).Map()
	for i := range 20 {
		if n := got[fmt.Sprint("customer", i)]; n != 2 {
			t.Errorf("customer %d has the count %d, want 2", i, n)
		}
	}
}

func Example_keysNullAndEmpty() {
	views, counts := topology.JSONTopic[string]("views"), topology.JSONTopic[int64]("counts")
	b := topology.New()
	b.Stream(views).GroupByKey().Count("counts", store.FiniteKeys(1000)).To(counts)

	d := topologytest.Must(b.Build())
	d.Input(views).SendBytes([]byte{}, []byte(`"/home"`)) // an empty key
	d.Input(views).SendBytes(nil, []byte(`"/cart"`))      // a null key
	fmt.Printf("%#v, dropped: %d\n", d.Output(counts).Map(), len(d.Drops(processor.NullKey)))
	// Output:
	// map[string]int64{"":1}, dropped: 1
}

var _ = func(shop string, at time.Time) any {
	type slot struct {
		Shop string
		Hour time.Time
	}
	key := slot{Shop: shop, Hour: at.UTC().Truncate(time.Hour)}
	return key
}
