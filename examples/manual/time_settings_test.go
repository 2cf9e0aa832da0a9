package manual

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

var _ = func() *topology.Builder {
	b := topology.NewStrict(2 * time.Second) // the longest time from an event until it is in Kafka
	return b
}

var _ = func(config *kolk.Config, scans topology.Stream[string, string]) []any {
	hours := window.Tumbling(time.Hour).Grace(5 * time.Minute)
	sorted := scans.InOrder("sorted", 30*time.Second)
	config.MaxIdle = 2 * time.Second
	config.CloseIdle = 5 * time.Minute
	config.MaxAhead = time.Minute
	return []any{hours, sorted}
}

var _ = func(orders topology.Stream[string, int], prices topology.Table[string, int], bill func(n, cents int) int) any {
	bills := orders.JoinTableWithin("early-orders", prices, time.Minute, bill)
	return bills
}

func Example_timeSettingsWaitFor() {
	prices, orders := topology.JSONTopic[int]("prices"), topology.JSONTopic[int]("orders")
	bills := topology.JSONTopic[int]("bills")
	b := topology.New()
	b.Ordered()
	history := b.VersionedTable("prices", prices, store.FiniteKeys(1000), time.Hour)
	b.Stream(orders).
		JoinAsOf(history, func(n, cents int) int { return n * cents }, topology.WaitFor("waiting", 5*time.Second)).
		To(bills)

	d := topologytest.Must(b.Build())
	d.Input(prices).SendAt(d.At(0), "tea", 200)
	d.Input(orders).SendAt(d.At(10*time.Second), "tea", 2)
	d.Input(prices).SendAt(d.At(9*time.Second), "tea", 250) // older than the order, but arrives after it
	d.End()
	fmt.Println(d.Output(bills).Map())
	// Output:
	// map[tea:500]
}
