// Sales counts orders and sums their revenue.
package main

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type order struct {
	Shop  string    `json:"shop"`
	Cents int64     `json:"cents"`
	At    time.Time `json:"at"`
}

var (
	orders = topology.JSONTopic[order]("orders"). // the key is the order's id
		PartitionedAs(topology.Librdkafka).
		TimedBy(func(_ string, o order) time.Time { return o.At })

	counts = topology.JSONTopic[int64]("counts")
)

func build() (*topology.Topology, error) {
	b := topology.New()
	b.DefaultJSON()
	byShop := b.Stream(orders).
		Deduplicate("seen", 24*time.Hour, func(id string, _ order) string { return id }).
		SelectKey(func(_ string, o order) string { return o.Shop }).
		Repartition("by-shop")
	counted := byShop.GroupByKey().Count("counted", store.FiniteKeys(10_000))
	counted.To(counts)
	countStore = counted.Store()
	sumHours(byCity(b, byShop))
	return b.Build()
}

func main() {
	cli.Main(cli.Service{
		Topology: build,
		Setup:    setup,
		Config:   kolk.Config{Application: "sales", StateDir: "state"},
	})
}
