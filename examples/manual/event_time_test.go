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

var _ = func() any {
	type order struct {
		Cents int       `json:"cents"`
		At    time.Time `json:"at"`
	}
	orders := topology.JSONTopic[order]("orders").TimedBy(func(_ string, o order) time.Time { return o.At })
	return orders
}

func Example_eventTimeLate() {
	sales, totals := topology.JSONTopic[int]("sales"), topology.JSONTopic[int]("totals")
	b := topology.NewStrict(2 * time.Second)
	b.Stream(sales).GroupByKey().
		Windowed(window.Tumbling(5*time.Minute)).
		Reduce("sums", func(sum, cents int) int { return sum + cents }).
		Final().ByKey(func(_ window.Key[string], sum int) int { return sum }).
		To(totals)

	d := topologytest.Must(b.Build())
	in := d.Input(sales)
	at := func(minute time.Duration) time.Time { return d.At(12*time.Hour + minute*time.Minute) }
	in.SendAt(at(1), "dock", 100) // 12:01
	in.SendAt(at(6), "dock", 200) // belongs to the next window
	in.SendAt(at(3), "dock", 10)  // out of order, but its window is still open
	in.SendAt(at(7), "dock", 300) // closes the window from 12:00 to 12:05
	in.SendAt(at(2), "dock", 1)   // late
	fmt.Println("sent:", d.Output(totals).Map())
	fmt.Println("dropped:", string(d.Drops()[0].Value), d.Drops()[0].Reason)
	// Output:
	// sent: map[dock:110]
	// dropped: 1 late
}

func Example_eventTimeBacklog() {
	prices, orders := topology.JSONTopic[int]("prices"), topology.JSONTopic[string]("orders")
	bills := topology.JSONTopic[int]("bills")
	b := topology.NewStrict(2 * time.Second)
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
	d.CatchUp() // reads all three records as a backlog
	fmt.Println(d.Output(bills).Map())
	// Output:
	// map[tea:200]
}

var _ = func(config *kolk.Config) {
	config.CloseIdle = 5 * time.Minute
}

var _ = func() any {
	cities := topology.JSONTopic[string]("cities").LoadFirst()
	return cities
}
