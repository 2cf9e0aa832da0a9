package main

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/examples/registry/crm"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// docs/formats.md shows this example.
func Example_withoutRegistry() {
	moves := topology.NewTopic("moves", protobuf.KeySerde[*crm.Customer](), protobuf.Plain[*crm.Customer_Address]())
	b := topology.New()
	counts := b.Stream(moves).GroupByKey().Count("counts", store.FiniteKeys(1000)).Store()

	d := topologytest.Must(b.Build())
	ann := protobuf.KeyOf(&crm.Customer{Name: "ann"})
	d.Input(moves).Send(ann, &crm.Customer_Address{City: "Oslo"})
	fmt.Println(ann, ann.Message().GetName())
	fmt.Println(d.Store(counts).Get(context.Background(), ann))
	// Output:
	// {"name":"ann"} ann
	// 1 true <nil>
}
