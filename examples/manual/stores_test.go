package manual

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_storesCount() {
	views, totals := topology.JSONTopic[string]("views"), topology.JSONTopic[int64]("totals")
	b := topology.New()
	b.Stream(views).
		GroupBy(func(_, page string) string { return page }).
		Count("views-per-page", store.FiniteKeys(10_000)).
		To(totals)

	d := topologytest.Must(b.Build())
	d.Input(views).Send("ann", "/home")
	d.Input(views).Send("bo", "/home")
	d.Input(views).Send("bo", "/cart")
	for _, r := range d.Output(totals).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// /home 1
	// /home 2
	// /cart 1
}

func Example_storesTable() {
	prices := topology.JSONTopic[int64]("prices")
	b := topology.New()

	rows := b.Table("prices", prices, store.FiniteKeys(10_000)).Store()

	d := topologytest.Must(b.Build())
	d.Input(prices).Send("tea", 300)
	d.Input(prices).Send("tea", 350)
	d.Input(prices).Send("jam", 200)
	d.Input(prices).SendNull("jam") // a tombstone
	for _, product := range []string{"tea", "jam"} {
		cents, found, _ := d.Store(rows).Get(context.Background(), product) // in a service: app.Store(rows)
		fmt.Println(product, cents, found)
	}
	// Output:
	// tea 350 true
	// jam 0 false
}

func Example_storesAggregate() {
	payments, largest := topology.JSONTopic[int64]("payments"), topology.JSONTopic[int64]("largest")
	averages := topology.JSONTopic[int64]("averages")
	b := topology.New()

	type total struct{ Count, Cents int64 }
	byUser, users := b.Stream(payments).GroupByKey(topology.AnyOrder()), store.FiniteKeys(10_000)
	byUser.Reduce("largest", users, func(most, cents int64) int64 { return max(most, cents) }).To(largest)
	byUser.
		Aggregate("totals", serde.JSON[total](), users, func(_ string, cents int64, t total) total {
			return total{t.Count + 1, t.Cents + cents}
		}).
		MapValues(func(t total) int64 { return t.Cents / t.Count }).
		To(averages)

	d := topologytest.Must(b.Build())
	d.Input(payments).Send("ann", 700)
	d.Input(payments).Send("ann", 300)
	fmt.Println("largest:", d.Output(largest).Map())
	fmt.Println("average:", d.Output(averages).Map())
	// Output:
	// largest: map[ann:700]
	// average: map[ann:500]
}

func Example_storesGroupedTable() {
	stock, perCity := topology.JSONTopic[int64]("stock"), topology.JSONTopic[int64]("per-city")
	b := topology.New()

	b.Table("stock", stock, store.FiniteKeys(100)).
		GroupBy(func(warehouse string, pieces int64) (string, int64) {
			city, _, _ := strings.Cut(warehouse, "/")
			return city, pieces
		}).
		Reduce("stock-per-city", store.FiniteKeys(50),
			func(sum, pieces int64) int64 { return sum + pieces },
			func(sum, pieces int64) int64 { return sum - pieces }).
		To(perCity)

	d := topologytest.Must(b.Build())
	d.Input(stock).Send("oslo/north", 100)
	d.Input(stock).Send("oslo/south", 50)
	d.Input(stock).Send("oslo/north", 70) // replaces 100
	d.Input(stock).SendNull("oslo/south")
	for _, r := range d.Output(perCity).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// oslo 100
	// oslo 150
	// oslo 120
	// oslo 70
}

func Example_storesTTL() {
	clicks, counts := topology.JSONTopic[string]("clicks"), topology.JSONTopic[int64]("counts")
	b := topology.New()

	b.Stream(clicks).GroupByKey().Count("clicks", store.TTL(time.Hour)).To(counts)

	d := topologytest.Must(b.Build())
	d.Input(clicks).SendAt(d.At(0), "ann", "/home")
	d.Input(clicks).SendAt(d.At(30*time.Minute), "ann", "/cart") // moves the expiry to 01:30
	d.Input(clicks).SendAt(d.At(2*time.Hour), "bo", "/home")     // any key advances event time
	d.Input(clicks).SendAt(d.At(150*time.Minute), "ann", "/home")
	for _, r := range d.Output(counts).Take() {
		fmt.Println(r)
	}
	// Output:
	// ann=1 at 2026-01-01T00:00:00.000Z
	// ann=2 at 2026-01-01T00:30:00.000Z
	// ann deleted at 2026-01-01T01:37:30.000Z
	// bo=1 at 2026-01-01T02:00:00.000Z
	// ann=1 at 2026-01-01T02:30:00.000Z
}
