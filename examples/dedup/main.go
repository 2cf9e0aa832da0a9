// Dedup removes payments that were sent twice.
//
// The problem: a shop sends each payment until it gets an answer. If the answer is lost, the shop
// sends the payment again. This happens within minutes, or within a day if the shop was offline.
// Each payment has an id, which stays the same.
//
// Deduplicate keeps the first payment of each id within a horizon of event time, here a day. It
// drops and counts the others. Its state has only the ids, and keeps them for two to three
// horizons. If a payment arrives after its own duplicate, it is dropped too.
//
// The key of a payment is its shop. Ids are compared within one key, so equal ids of two shops are
// two payments.
//
// The example needs the topics payments and payments-once.
package main

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

type payment struct {
	ID    string
	Cents int64
}

var (
	payments = topology.NewTopic("payments", serde.String(), serde.JSON[payment]()) // by shop
	once     = topology.NewTopic("payments-once", serde.String(), serde.JSON[payment]())
)

func dedup() (*topology.Topology, error) {
	b := topology.New()
	b.Stream(payments).
		Deduplicate("payment-ids", 24*time.Hour, func(_ string, p payment) string { return p.ID }).
		To(once)
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: dedup,
		Config:   kolk.Config{Application: "dedup", Brokers: []string{"localhost:9092"}, StateDir: "state"},
	})
}
