package protobuf_test

import (
	"context"
	"fmt"
	"log"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// A program without a topology can use the same Topic to encode and decode records.
func Example() {
	reg, _ := registrytest.New() // in a program: registry.New("https://registry.example.com")
	orders := topology.NewTopic("orders", serde.String(), protobuf.For[*Order](reg, registry.AutoRegister()))

	record, err := orders.Record("o1", &Order{Id: "o1", Cents: 995})
	if err != nil {
		log.Fatal(err)
	}
	key, order, err := orders.Decode(record)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(key, order.GetCents())
	// Output: o1 995
}

func ExampleKey() {
	orders := topology.NewTopic("orders", protobuf.KeySerde[*Customer](), protobuf.Plain[*Order]())
	b := topology.NewUnordered()
	counts := b.Stream(orders).GroupByKey().Count("counts", store.FiniteKeys(1000)).Store()

	d := topologytest.Must(b.Build())
	ann := protobuf.KeyOf(&Customer{Name: "ann"})
	d.Input(orders).Send(ann, &Order{Cents: 995})
	fmt.Println(ann, ann.Message().GetName())
	fmt.Println(d.Store(counts).Get(context.Background(), ann))
	// Output:
	// {"name":"ann"} ann
	// 1 true <nil>
}
