//go:build scenarios

// Command depot is a shop with a sorted input and a struct as a key, for the tests of the web page.
package main

import (
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

type event struct {
	ID       string `json:"id"`
	Customer string `json:"customer"`
	Cents    int64  `json:"cents"`
}

type offer struct {
	Plan  string
	Cents int64
}

func depot() (*topology.Topology, error) {
	b := topology.NewStrict(2 * time.Second)
	text, few := serde.String(), store.FiniteKeys(1000)
	b.Default(serde.JSON[offer]())
	plans := b.Table("plans", topology.NewTopic("plans", text, text).LoadFirst(), few)
	b.Stream(topology.NewTopic("events", text, serde.JSON[event]()).TimedByTimestamp()).
		Deduplicate("seen", time.Hour, func(_ string, e event) string { return e.ID }).
		SelectKey(func(_ string, e event) string { return e.Customer }).
		Repartition("by-customer").
		JoinTable(plans, func(e event, plan string) offer { return offer{plan, e.Cents} }, topology.Named("price")).
		GroupBy(func(_ string, o offer) offer { return o }).
		Count("sold", few)
	return b.Build()
}

func main() { cli.Main(cli.Service{Config: kolk.Config{Application: "depot"}, Topology: depot}) }
