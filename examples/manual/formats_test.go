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

func Example_formatsEvolution() {
	reg, _ := registrytest.New()
	type OrderV1 struct {
		Cents int64 `avro:"cents"`
	}
	type Order struct {
		Amount   int64  `avro:"amount,alias=cents"`   // renamed
		Currency string `avro:"currency,default=EUR"` // added
	}
	before := topology.NewTopic("orders", serde.String(), avro.For[OrderV1](reg, registry.AutoRegister()))
	after := topology.NewTopic("orders", serde.String(), avro.For[Order](reg))

	record, _ := before.Record("o1", OrderV1{Cents: 995})
	fmt.Println(after.Decode(record))
	// Output:
	// o1 {995 EUR} <nil>
}

func Example_formatsSeveralTypes() {
	reg, _ := registrytest.New()
	type Created struct {
		Cents int64 `avro:"cents"`
	}
	type Deleted struct {
		Reason string `avro:"reason"`
	}
	type Event struct {
		Created *Created `avro:",type-alias=shop.Created"`
		Deleted *Deleted `avro:",type-alias=shop.Deleted"`
	}
	values := avro.OneOf[Event](reg, registry.ByTopicAndRecord(), registry.AutoRegister())
	events := topology.NewTopic("events", serde.String(), values)

	record, _ := events.Record("o1", Event{Deleted: &Deleted{Reason: "fraud"}})
	_, event, err := events.Decode(record)
	fmt.Println(event.Created, event.Deleted, err)
	// Output:
	// <nil> &{fraud} <nil>
}
