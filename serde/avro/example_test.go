package avro_test

import (
	"fmt"
	"log"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/topology"
)

// A program without a topology can use the same Topic to encode and decode records.
func ExampleFor() {
	type Order struct {
		ID    string `avro:"id"`
		Cents int64  `avro:"cents"`
	}
	reg, _ := registrytest.New() // in a program: registry.New("https://registry.example.com")
	orders := topology.NewTopic("orders", serde.String(), avro.For[Order](reg, registry.AutoRegister()))

	record, err := orders.Record("order-17", Order{ID: "17", Cents: 995})
	if err != nil {
		log.Fatal(err)
	}
	key, order, err := orders.Decode(record)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s %+v\n", key, order)
	// Output: order-17 {ID:17 Cents:995}
}

// A newer version of a program can read the records of an older one.
func ExampleFor_evolution() {
	type Old struct {
		ID    string `avro:"id"`
		Cents int32  `avro:"cents"`
	}
	type New struct {
		ID       string `avro:"id"`
		Amount   int64  `avro:"amount,alias=cents"`
		Currency string `avro:"currency,default=EUR"`
	}
	reg, _ := registrytest.New()
	old := topology.NewTopic("orders", serde.String(), avro.For[Old](reg, registry.AutoRegister()))
	record, err := old.Record("order-17", Old{ID: "17", Cents: 995})
	if err != nil {
		log.Fatal(err)
	}
	_, order, err := topology.NewTopic("orders", serde.String(), avro.For[New](reg)).Decode(record)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%+v\n", order)
	// Output: {ID:17 Amount:995 Currency:EUR}
}

// Each type of event has a schema of its own. This record has one of the subject
// "events-shop.Deleted".
func ExampleOneOf() {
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
