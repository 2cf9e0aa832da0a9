// Orders adds the customer to each order, also if the customer comes later than the order.
//
// The problem: two systems write orders and customers. Sometimes the first order of a new customer
// comes an hour before the customer. A join of a stream with a table looks for the customer only
// once, when the order comes. Then the order would be dropped.
//
// Here JoinTableWithin keeps such an order in a store, and sends it when the customer comes. An
// order is sent once. If no customer has come after a day of event time, the order is dropped and
// counted.
//
// The example needs the topics orders, customers and known-orders. orders and customers need equal
// numbers of partitions.
package main

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type (
	order    struct{ Number, Customer, Item string }
	customer struct{ Name, City string }
	known    struct{ Number, Item, Name, City string }
)

var (
	orders      = topology.NewTopic("orders", serde.String(), serde.JSON[order]())       // by order number
	customers   = topology.NewTopic("customers", serde.String(), serde.JSON[customer]()) // by customer number
	knownOrders = topology.NewTopic("known-orders", serde.String(), serde.JSON[known]()) // by order number
)

func withCustomers() (*topology.Topology, error) {
	b := topology.New()
	table := b.Table("customers", customers, store.FiniteKeys(100_000))
	b.Stream(orders).
		SelectKey(func(_ string, o order) string { return o.Customer }).
		Repartition("orders-by-customer").
		JoinTableWithin("early-orders", table, 24*time.Hour, func(o order, c customer) known {
			return known{o.Number, o.Item, c.Name, c.City}
		}).
		SelectKey(func(_ string, k known) string { return k.Number }).
		To(knownOrders)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: withCustomers,
		Config:   kolk.Config{Application: "orders", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
