package topology_test

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

type (
	member struct{ Name, City string }
	sale   struct {
		Shop  string
		Cents int64
	}
	revenue struct{ Sales, Cents int64 }
	stock   struct {
		City   string
		Pieces int64
	}
)

var (
	members    = topology.NewTopic("members", serde.String(), serde.JSON[member]())
	viennese   = topology.NewTopic("viennese", serde.String(), serde.JSON[member]())
	moves      = topology.NewTopic("moves", serde.String(), serde.String())
	cities     = topology.NewTopic("cities", serde.String(), serde.Int64())
	salesMade  = topology.NewTopic("sales", serde.String(), serde.JSON[sale]())
	perShop    = topology.NewTopic("per-shop", serde.String(), serde.Int64())
	revenues   = topology.NewTopic("revenues", serde.String(), serde.JSON[revenue]())
	returns    = topology.NewTopic("returns", serde.String(), serde.JSON[sale]())
	warehouses = topology.NewTopic("warehouses", serde.String(), serde.JSON[stock]())
	scores     = topology.NewTopic("scores", serde.String(), serde.Int64())
	scoreboard = topology.NewTopic("scoreboard", serde.String(), serde.Int64())
	greetings  = topology.NewTopic("greetings", serde.String(), serde.String())
)

// Count the sales of each shop.
func ExampleGrouped_Count() {
	b := topology.NewUnordered()
	b.Stream(salesMade).
		GroupBy(func(_ string, s sale) string { return s.Shop }).
		Count("sales-per-shop", store.FiniteKeys(500)).
		To(perShop)

	d := topologytest.Must(b.Build())
	d.Input(salesMade).Send("s1", sale{"Graz", 500})
	d.Input(salesMade).Send("s2", sale{"Graz", 700})
	for _, r := range d.Output(perShop).Take() { // a table sends every update
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// Graz 1
	// Graz 2
}

// Keep the highest score of each player.
func ExampleGrouped_Reduce() {
	b := topology.NewUnordered()
	b.Stream(scores).
		GroupByKey().
		Reduce("best", store.TTL(365*24*time.Hour), func(best, score int64) int64 { return max(best, score) }).
		To(scoreboard)

	d := topologytest.Must(b.Build())
	for _, score := range []int64{700, 900, 800} {
		d.Input(scores).Send("anna", score)
	}
	fmt.Println(d.Output(scoreboard).Map())
	// Output: map[anna:900]
}

// Keep the number of sales and the revenue of each shop.
func ExampleGrouped_Aggregate() {
	b := topology.NewUnordered()
	b.Stream(salesMade).
		GroupBy(func(_ string, s sale) string { return s.Shop }).
		Aggregate("revenues", serde.JSON[revenue](), store.FiniteKeys(500),
			func(_ string, s sale, r revenue) revenue { return revenue{r.Sales + 1, r.Cents + s.Cents} }).
		To(revenues)

	d := topologytest.Must(b.Build())
	d.Input(salesMade).Send("s1", sale{"Graz", 500})
	d.Input(salesMade).Send("s2", sale{"Graz", 700})
	fmt.Println(d.Output(revenues).Map())
	// Output: map[Graz:{2 1200}]
}

// Sales add to the revenue of a shop, and returned goods take from it. Both are streams of their
// own.
func ExampleGrouped_Cogroup() {
	shop := func(_ string, s sale) string { return s.Shop }
	add := func(_ string, s sale, cents int64) int64 { return cents + s.Cents }
	subtract := func(_ string, s sale, cents int64) int64 { return cents - s.Cents }

	b := topology.NewUnordered()
	b.Stream(salesMade).GroupBy(shop, topology.Shared("sales")).Cogroup(add).
		And(b.Stream(returns).GroupBy(shop, topology.Shared("returns")), subtract).
		Aggregate("revenues", serde.Int64(), store.FiniteKeys(500)).
		To(perShop)

	d := topologytest.Must(b.Build())
	d.Input(salesMade).Send("s1", sale{"Graz", 500})
	d.Input(returns).Send("r1", sale{"Graz", 200})
	fmt.Println(d.Output(perShop).Map())
	// Output: map[Graz:300]
}

// A row that no longer fits is deleted from the result.
func ExampleTable_Filter() {
	b := topology.NewUnordered()
	b.Table("members", members, store.FiniteKeys(10_000)).
		Filter(func(_ string, m member) bool { return m.City == "Vienna" }).
		To(viennese)

	d := topologytest.Must(b.Build())
	in, out := d.Input(members), d.Output(viennese)
	in.Send("m1", member{"Anna", "Vienna"})
	fmt.Println(out.Take()[0].Value)
	in.Send("m1", member{"Anna", "Graz"})
	fmt.Println(out.Take()[0].Deleted)
	// Output:
	// {Anna Vienna}
	// true
}

// Tell who has moved. Only Changes has the old value of a row.
func ExampleTable_Changes() {
	b := topology.NewUnordered()
	b.Table("members", members, store.FiniteKeys(10_000)).
		Changes(func(_ string, c topology.Change[member]) string {
			switch {
			case c.Old == nil:
				return c.New.Name + " is new"
			case c.New == nil:
				return c.Old.Name + " has left"
			}
			return c.New.Name + " moved from " + c.Old.City + " to " + c.New.City
		}).
		To(moves)

	d := topologytest.Must(b.Build())
	d.Input(members).Send("m1", member{"Anna", "Vienna"})
	d.Input(members).Send("m1", member{"Anna", "Graz"})
	d.Input(members).SendNull("m1")
	for _, r := range d.Output(moves).Take() {
		fmt.Println(r.Value)
	}
	// Output:
	// Anna is new
	// Anna moved from Vienna to Graz
	// Anna has left
}

// A popular player gets thousands of points a second. Send his sum once for each commit.
func ExampleTable_OnCommit() {
	b := topology.NewUnordered()
	b.Stream(scores).
		GroupByKey().
		Reduce("points", store.FiniteKeys(1000), func(sum, points int64) int64 { return sum + points }).
		OnCommit().
		To(scoreboard)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.ManualCommit())
	for range 1000 {
		d.Input(scores).Send("anna", 1)
	}
	d.Commit()
	fmt.Println(d.Output(scoreboard).Take())
	// Output: [anna=1000 at 2026-01-01T00:00:00.999Z]
}

// Send a member's city only when it changes.
func ExampleTable_SkipUnchanged() {
	b := topology.NewUnordered()
	b.Table("members", members, store.FiniteKeys(1000)).
		MapValues(func(m member) string { return m.City }).
		SkipUnchanged().
		To(moves)

	d := topologytest.Must(b.Build())
	d.Input(members).Send("m1", member{"Anna", "Graz"})
	d.Input(members).Send("m1", member{"Anna Berg", "Graz"})
	d.Input(members).Send("m1", member{"Anna Berg", "Vienna"})
	for _, r := range d.Output(moves).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// m1 Graz
	// m1 Vienna
}

// Update a scoreboard at most once a minute for each player.
func ExampleTable_Throttle() {
	b := topology.NewUnordered()
	b.Table("scores", scores, store.FiniteKeys(1000)).
		Throttle("slow-scores", time.Minute).
		To(scoreboard)

	d := topologytest.Must(b.Build())
	for second := range 61 {
		d.Input(scores).SendAt(d.At(time.Duration(second)*time.Second), "anna", int64(second))
	}
	fmt.Println(d.Output(scoreboard).Take())
	// Output: [anna=60 at 2026-01-01T00:01:00.000Z]
}

// Keep computed rows in a store, and read them. In a test the driver opens the store.
func ExampleTable_Stored() {
	b := topology.NewUnordered()
	hello := b.Table("members", members, store.FiniteKeys(10_000)).
		MapValues(func(m member) string { return "Hello " + m.Name }).
		Stored("greetings")

	d := topologytest.Must(b.Build())
	d.Input(members).Send("m1", member{"Anna", "Vienna"})
	text, _, err := d.Store(hello.Store()).Get(context.Background(), "m1")
	fmt.Println(text, err)
	// Output: Hello Anna <nil>
}

// Greet each member with the present score. The greeting changes with both tables.
func ExampleTable_Join() {
	b := topology.NewUnordered()
	best := b.Table("scores", scores, store.FiniteKeys(10_000))
	b.Table("members", members, store.FiniteKeys(10_000)).
		Join(best, func(m member, score int64) string { return fmt.Sprintf("%s has %d points", m.Name, score) }).
		To(greetings)

	d := topologytest.Must(b.Build())
	d.Input(members).Send("m1", member{"Anna", "Vienna"})
	d.Input(scores).Send("m1", 700)
	d.Input(scores).Send("m1", 900)
	for _, r := range d.Output(greetings).Take() {
		fmt.Println(r.Value)
	}
	// Output:
	// Anna has 700 points
	// Anna has 900 points
}

// Count the members of each city. When a member moves, both cities change.
func ExampleTable_GroupBy() {
	b := topology.NewUnordered()
	b.Table("members", members, store.FiniteKeys(10_000)).
		GroupBy(func(_ string, m member) (string, string) { return m.City, m.Name }).
		Count("members-per-city", store.FiniteKeys(1000)).
		To(cities)

	d := topologytest.Must(b.Build())
	d.Input(members).Send("m1", member{"Anna", "Vienna"})
	d.Input(members).Send("m2", member{"Bert", "Vienna"})
	d.Input(members).Send("m1", member{"Anna", "Graz"})
	fmt.Println(d.Output(cities).Map())
	// Output: map[Graz:1 Vienna:1]
}

// Add up the stock of all warehouses in a city. A warehouse reports its present stock, so the old
// number must be taken away.
func ExampleGroupedTable_Reduce() {
	b := topology.NewUnordered()
	b.Table("warehouses", warehouses, store.FiniteKeys(100)).
		GroupBy(func(_ string, s stock) (string, int64) { return s.City, s.Pieces }).
		Reduce("pieces-per-city", store.FiniteKeys(50),
			func(sum, pieces int64) int64 { return sum + pieces },
			func(sum, pieces int64) int64 { return sum - pieces }).
		To(cities)

	d := topologytest.Must(b.Build())
	d.Input(warehouses).Send("north", stock{"Vienna", 100})
	d.Input(warehouses).Send("south", stock{"Vienna", 50})
	d.Input(warehouses).Send("north", stock{"Vienna", 70})
	fmt.Println(d.Output(cities).Map())
	// Output: map[Vienna:120]
}
