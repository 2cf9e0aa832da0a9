package manual

import (
	"fmt"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_formatsJSON() {
	type order struct {
		CustomerID string
		Cents      int64
	}
	type charge struct{ Cents int64 }
	orders := topology.JSONTopic[order]("orders")
	b := topology.New()
	b.DefaultJSON()
	b.Stream(orders).
		Map(func(_ string, o order) (string, charge) { return o.CustomerID, charge{o.Cents} }).
		Repartition("by-customer"). // needs a serde for charge
		To(topology.JSONTopic[charge]("charges"))

	d := topologytest.Must(b.Build())
	d.Input(orders).SendBytes([]byte("o1"), []byte(`{"customer_id": "ann", "cents": 250.0}`))
	r := d.Records("charges")[0]
	fmt.Printf("%s %s\n", r.Key, r.Value)
	// Output:
	// ann {"Cents":250}
}

func Example_formatsAvro() {
	type Order struct {
		Cents int64   `avro:"cents"`
		Note  *string `avro:"note"`
	}
	reg, _ := registrytest.New() // an empty registry in memory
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
