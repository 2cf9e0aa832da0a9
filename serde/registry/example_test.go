package registry_test

import (
	"context"
	"fmt"
	"log"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
)

// A serde writes the id of its schema before each value. An App binds its serdes itself.
func Example() {
	type Order struct {
		Cents int64 `avro:"cents"`
	}
	reg, _ := registrytest.New() // in a service: registry.New, or cli.Service.TopologyWithRegistry
	orders, err := serde.Bind(context.Background(), avro.For[Order](reg, registry.AutoRegister()),
		serde.Target{Topic: "orders"})
	if err != nil {
		log.Fatal(err)
	}
	value, err := orders.Encode(nil, Order{Cents: 21})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("schema", value[1:5], "payload", value[5:])
	// Output: schema [0 0 0 1] payload [42]
}
