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
	b := topology.NewStrict(5 * time.Second) // the longest time from an event until it is in Kafka
	return b
}

func Example_eventTimeOrder() {
	statuses := topology.JSONTopic[string]("statuses")
	type event struct {
		Status string `json:"status"`
		At     int64  `json:"at"` // milliseconds since 1970; for text in RFC 3339, use a time.Time
	}
	events := topology.JSONTopic[event]("events").
		TimedBy(func(_ string, e event) time.Time { return time.UnixMilli(e.At) })

	b := topology.New()
	b.DefaultJSON()
	b.Stream(events).
		MapValues(func(e event) string { return e.Status }).
		ToTable("statuses", store.TTL(24*time.Hour)).
		To(statuses)

	d := topologytest.Must(b.Build())
	d.Input(events).Send("o1", event{"accepted", d.At(time.Second).UnixMilli()})
	d.Input(events).Send("o1", event{"placed", d.At(0).UnixMilli()}) // a second earlier
	fmt.Println(d.Output(statuses).Map())
	// Output:
	// map[o1:accepted]
}

func Example_eventTimeLate() {
	sales, totals := topology.JSONTopic[int]("sales"), topology.JSONTopic[int]("totals")
	b := topology.New()
	b.Stream(sales).GroupByKey(topology.AnyOrder()).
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
	b := topology.New()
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
