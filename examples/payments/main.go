// Payments joins orders with their payments, and reports orders that are not paid in time.
//
// The problem: an order must be paid within half an hour. Orders and payments are two topics, and
// the key of both is the order number. Either of the two may come first. A timer in a service would
// forget its orders at a restart. A job that searches a database every minute reads everything
// again and again.
//
// LeftJoin keeps each order until its payment comes. It waits for half an hour of event time, and
// for the default grace period, which is about a minute. Then it sends the order once, as
// unpaid. A restart changes nothing, and old records give the same results.
//
// Event time moves with records. So an unpaid order is sent when a later record, of any order in
// the partition, shows that the time is over.
//
// LeftJoin ignores payments without an order. OuterJoin would send them too.
//
// The example needs the topics orders, payments and order-status. orders and payments need equal
// numbers of partitions.
package main

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type (
	order struct {
		Customer string
		Cents    int64
	}
	payment struct {
		Method string
		Cents  int64
	}
	status struct {
		Customer string
		Open     int64  // cents
		Paid     string // how; empty if it was not
	}
)

var (
	orders   = topology.NewTopic("orders", serde.String(), serde.JSON[order]())
	payments = topology.NewTopic("payments", serde.String(), serde.JSON[payment]())
	statuses = topology.NewTopic("order-status", serde.String(), serde.JSON[status]())
)

func settle(o order, p *payment) status {
	if p == nil {
		return status{Customer: o.Customer, Open: o.Cents}
	}
	return status{Customer: o.Customer, Open: o.Cents - p.Cents, Paid: p.Method}
}

func unpaid() (*topology.Topology, error) {
	halfAnHour := window.Following(30 * time.Minute)
	b := topology.New()
	b.Stream(orders).LeftJoin("paid-orders", b.Stream(payments), halfAnHour, settle).To(statuses)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: unpaid,
		Config:   kolk.Config{Application: "payments", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
