// Shipping keeps the address labels of all orders that wait to be sent.
//
// The problem: an order names its customer, and customers move. Orders and customers are tables
// with different keys, and both change all the time. When a customer moves, the labels of all open
// orders of the customer must change. A join of a stream with a table would look up the address
// only once, when the order comes.
//
// JoinForeign joins two tables by a field of the left one, here the customer of an order. A new
// order gets a label. If a customer moves, all open orders of the customer get new labels. If an
// order was sent, and so is deleted, its label is deleted.
//
// The two tables may have different numbers of partitions, because the join uses two topics of its
// own. A label is in the same partition as its order.
//
// The example needs the topics orders, customers and labels.
package main

import (
	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type (
	order    struct{ Customer, Item string }
	customer struct{ Name, City string }
	label    struct{ Item, Name, City string }
)

var (
	// The key is the order number. A null value means that the order was sent.
	orders    = topology.NewTopic("orders", serde.String(), serde.JSON[order]())
	customers = topology.NewTopic("customers", serde.String(), serde.JSON[customer]()) // by customer number
	labels    = topology.NewTopic("labels", serde.String(), serde.JSON[label]())       // by order number
)

func shipping() (*topology.Topology, error) {
	b := topology.New()
	known := b.Table("customers", customers, store.FiniteKeys(100_000))
	b.Table("open-orders", orders, store.FiniteKeys(10_000)).
		JoinForeign("order-customer", known,
			func(_ string, o order) (string, bool) { return o.Customer, o.Customer != "" },
			func(o order, c customer) label { return label{o.Item, c.Name, c.City} }).
		To(labels)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: shipping,
		Config:   kolk.Config{Application: "shipping", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
