package manual

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_event_time() {
	prices, orders := topology.JSONTopic[int]("prices"), topology.JSONTopic[string]("orders")
	bills := topology.JSONTopic[int]("bills")
	b := topology.New()
	b.Ordered()
	b.Stream(orders).
		SelectKey(func(_, product string) string { return product }).
		Repartition("by-product").
		JoinTable(b.Table("prices", prices, store.FiniteKeys(1000)), func(_ string, cents int) int { return cents }).
		To(bills)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Partitions(3), topologytest.RandomSpeeds(1))
	d.Input(prices).SendAt(d.At(-3*time.Hour), "tea", 200)
	d.Input(orders).SendAt(d.At(-2*time.Hour), "order-1", "tea")
	d.Input(prices).SendAt(d.At(-time.Hour), "tea", 250)
	d.CatchUp() // reads all three as a backlog
	fmt.Println(d.Output(bills).Map())
	// Output:
	// map[tea:200]
}
