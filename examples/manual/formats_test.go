package manual

import (
	"fmt"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/topology"
)

func Example_formats() {
	type Order struct {
		Cents int64   `avro:"cents"`
		Note  *string `avro:"note"`
	}
	reg, _ := registrytest.New() // in a service: reg, err := registry.New(url)
	orders := topology.NewTopic("orders", serde.String(), avro.For[Order](reg, registry.AutoRegister()))

	record, err := orders.Record("o1", Order{Cents: 995})
	if err != nil {
		panic(err)
	}
	fmt.Printf("%x\n", record.Value)
	fmt.Println(orders.Decode(record))
	// Output:
	// 0000000001c60f00
	// o1 {995 <nil>} <nil>
}
