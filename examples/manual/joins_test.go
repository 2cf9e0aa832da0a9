package manual

import (
	"fmt"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_joins() {
	cities := topology.JSONTopic[string]("cities")
	orders := topology.JSONTopic[string]("orders")
	parcels := topology.JSONTopic[string]("parcels")
	b := topology.New()
	homes := b.Table("homes", cities, store.FiniteKeys(1000))
	b.Stream(orders).JoinTable(homes, func(item, city string) string { return item + " to " + city }).To(parcels)

	d := topologytest.Must(b.Build())
	d.Input(cities).Send("ann", "Oslo")
	d.Input(orders).Send("ann", "tea")
	d.Input(orders).Send("bo", "jam") // has no row
	fmt.Println(d.Output(parcels).Map(), d.Drops()[0].Reason)
	// Output:
	// map[ann:tea to Oslo] no_row
}
