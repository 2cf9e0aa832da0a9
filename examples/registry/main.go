// Registry joins orders in Avro with customers in Protobuf, and writes invoices in JSON.
//
// The problem: each team has its own format. The shop writes orders in Avro. Another system writes
// customers in Protobuf. The schemas of both are in a schema registry, and each record names its
// schema. The readers of the invoices want plain JSON.
//
// The program looks up the schemas when it starts. If a field does not fit, the program ends with
// an error that names topic, subject and field. If a newer schema has more fields, nothing changes
// here.
//
// The example needs a schema registry, such as the one in docker-compose.yml, and the topics
// orders, customers and invoices. orders and customers need equal numbers of partitions.
package main

//go:generate protoc --go_out=. --go_opt=paths=source_relative crm/customer.proto

import (
	"log"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/examples/registry/crm"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/protobuf"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type order struct {
	ID     string    `avro:"id"`
	Cents  int64     `avro:"cents"`
	Placed time.Time `avro:"placed,timestamp-millis"`
	Gift   bool      `avro:"gift,default=false"` // older orders lack it
}

type invoice struct {
	Order string `json:"order"`
	To    string `json:"to"`
	Cents int64  `json:"cents"`
}

// topics are keyed by customer.
type topics struct {
	orders    topology.Topic[string, order]
	customers topology.Topic[string, *crm.Customer]
	invoices  topology.Topic[string, invoice]
}

func newTopics(reg *registry.Registry) topics {
	return topics{
		orders:    topology.NewTopic("orders", serde.String(), avro.For[order](reg)),
		customers: topology.NewTopic("customers", serde.String(), protobuf.For[*crm.Customer](reg)),
		invoices:  topology.NewTopic("invoices", serde.String(), serde.JSON[invoice]()),
	}
}

func invoices(t topics) (*topology.Topology, error) {
	b := topology.New()
	customers := b.Table("customers", t.customers, store.FiniteKeys(1_000_000))
	b.Stream(t.orders).
		JoinTable(customers, func(o order, c *crm.Customer) invoice {
			return invoice{Order: o.ID, To: c.GetName() + ", " + c.GetAddress().GetCity(),
				Cents: o.Cents * int64(100-c.GetDiscount()) / 100}
		}).
		To(t.invoices)
	return b.Build()
}

func main() {
	reg, err := registry.New("http://localhost:8081/apis/ccompat/v7") // Confluent's registry has its API at the root
	if err != nil {
		log.Fatal(err)
	}
	cli.Main(cli.Service{
		Topology: func() (*topology.Topology, error) { return invoices(newTopics(reg)) },
		Config:   kolk.Config{Application: "invoices", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
