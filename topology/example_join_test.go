package topology_test

import (
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

type (
	purchase struct {
		Customer, Country string
		Cents             int64
	}
	customer struct{ Name, City string }
)

var (
	purchases = topology.NewTopic("purchases", serde.String(), serde.JSON[purchase]()) // by number
	customers = topology.NewTopic("customers", serde.String(), serde.JSON[customer]()) // by number
	payments  = topology.NewTopic("payments", serde.String(), serde.Int64())           // by number of the purchase
	taxes     = topology.NewTopic("taxes", serde.String(), serde.Int64())              // percent, by country
	labels    = topology.NewTopic("labels", serde.String(), serde.String())
	unpaid    = topology.NewTopic("unpaid", serde.String(), serde.Int64())
	searches  = topology.NewTopic("searches", serde.String(), serde.String()) // by visitor
	clicks    = topology.NewTopic("clicks", serde.String(), serde.String())   // by visitor
	results   = topology.NewTopic("search-results", serde.String(), serde.String())
	bookings  = topology.NewTopic("bookings", serde.String(), serde.Int64())       // by payment
	statement = topology.NewTopic("bank-statement", serde.String(), serde.Int64()) // by payment
	prices    = topology.NewTopic("share-prices", serde.String(), serde.Int64())   // by share
	trades    = topology.NewTopic("trades", serde.String(), serde.Int64())         // by share
	worth     = topology.NewTopic("trades-in-cents", serde.String(), serde.Int64())
)

// Write an address label for each purchase. Purchases are keyed by their number. So they first go
// to the partition of their customer.
func ExampleStream_JoinTable() {
	b := topology.NewUnordered()
	addresses := b.Table("customers", customers, store.FiniteKeys(100_000))
	b.Stream(purchases).
		SelectKey(func(_ string, p purchase) string { return p.Customer }).
		Repartition("purchases-by-customer").
		JoinTable(addresses, func(_ purchase, c customer) string { return c.Name + ", " + c.City }).
		To(labels)

	d := topologytest.Must(b.Build())
	d.Input(customers).Send("c1", customer{"Anna", "Vienna"})
	d.Input(purchases).Send("p1", purchase{"c1", "AT", 990})
	fmt.Println(d.Output(labels).Map())
	// Output: map[c1:Anna, Vienna]
}

// Keep purchases whose customer is not known. JoinTable would drop and count them.
func ExampleStream_LeftJoinTable() {
	b := topology.NewUnordered()
	addresses := b.Table("customers", customers, store.FiniteKeys(100_000))
	b.Stream(purchases).
		SelectKey(func(_ string, p purchase) string { return p.Customer }).
		Repartition("purchases-by-customer").
		LeftJoinTable(addresses, func(_ purchase, c *customer) string {
			if c == nil {
				return "ask for the address"
			}
			return c.Name + ", " + c.City
		}).
		To(labels)

	d := topologytest.Must(b.Build())
	d.Input(purchases).Send("p1", purchase{"c1", "AT", 990})
	fmt.Println(d.Output(labels).Map())
	// Output: map[c1:ask for the address]
}

// Add the tax of the country to each purchase. Every instance has the small table of taxes, so
// purchases stay in their partitions.
func ExampleStream_JoinGlobal() {
	b := topology.NewUnordered()
	percent := b.GlobalTable("taxes", taxes, store.FiniteKeys(250))
	b.Stream(purchases).
		JoinGlobal(percent,
			func(_ string, p purchase) (string, bool) { return p.Country, true },
			func(p purchase, percent int64) int64 { return p.Cents * (100 + percent) / 100 }).
		To(unpaid)

	d := topologytest.Must(b.Build())
	d.Input(taxes).Send("AT", 20)
	d.Input(purchases).Send("p1", purchase{"c1", "AT", 1000})
	fmt.Println(d.Output(unpaid).Map())
	// Output: map[p1:1200]
}

// Value each trade at the price of its time, although a newer price is already known.
func ExampleStream_JoinAsOf() {
	b := topology.NewUnordered()
	history := b.VersionedTable("share-prices", prices, store.FiniteKeys(5000), 24*time.Hour)
	b.Stream(trades).
		JoinAsOf(history, func(shares, cents int64) int64 { return shares * cents }).
		To(worth)

	d := topologytest.Must(b.Build())
	d.Input(prices).SendAt(d.At(0), "ACME", 100)
	d.Input(prices).SendAt(d.At(time.Hour), "ACME", 120)
	d.Input(trades).SendAt(d.At(30*time.Minute), "ACME", 5)
	fmt.Println(d.Output(worth).Map())
	// Output: map[ACME:500]
}

// Compute what is left to pay. A payment belongs to a purchase if it comes within an hour.
func ExampleStream_Join() {
	b := topology.NewUnordered()
	b.Stream(purchases).
		Join("paid", b.Stream(payments), window.Following(time.Hour),
			func(p purchase, paid int64) int64 { return p.Cents - paid }).
		To(unpaid)

	d := topologytest.Must(b.Build())
	d.Input(purchases).SendAt(d.At(0), "p1", purchase{"c1", "AT", 1000})
	d.Input(payments).SendAt(d.At(40*time.Minute), "p1", 900)
	d.Input(payments).SendAt(d.At(70*time.Minute), "p1", 100) // too late for the purchase
	fmt.Println(d.Output(unpaid).Take())
	// Output: [p1=100 at 2026-01-01T00:40:00.000Z]
}

// Find searches that helped nobody. A search without a click is sent when the minute and the grace
// are over.
func ExampleStream_LeftJoin() {
	minute := window.Following(time.Minute).Grace(5 * time.Second)
	b := topology.NewUnordered()
	b.Stream(searches).
		LeftJoin("clicked", b.Stream(clicks), minute, func(text string, click *string) string {
			if click == nil {
				return text + ": nothing found"
			}
			return text + ": " + *click
		}).
		To(results)

	d := topologytest.Must(b.Build())
	d.Input(searches).SendAt(d.At(0), "anna", "boots")
	d.Input(searches).SendAt(d.At(10*time.Second), "bert", "gloves")
	d.Input(clicks).SendAt(d.At(50*time.Second), "anna", "red boots")
	d.Input(clicks).SendAt(d.At(80*time.Second), "carl", "hats") // any record moves the time
	fmt.Println(d.Output(results).Map())
	// Output: map[anna:boots: red boots bert:gloves: nothing found]
}

// Compare the bookings of a shop with the statement of its bank, and report what only one of them
// has.
func ExampleStream_OuterJoin() {
	b := topology.NewUnordered()
	b.Stream(bookings).
		OuterJoin("compared", b.Stream(statement), window.Within(24*time.Hour), func(booked, received *int64) string {
			switch {
			case received == nil:
				return "missing at the bank"
			case booked == nil:
				return "missing in the shop"
			}
			return "fine"
		}).
		To(results)

	d := topologytest.Must(b.Build())
	d.Input(bookings).SendAt(d.At(0), "t1", 500)
	d.Input(bookings).SendAt(d.At(0), "t2", 300)
	d.Input(statement).SendAt(d.At(time.Hour), "t1", 500)
	d.Input(statement).SendAt(d.At(time.Hour), "t3", 700)
	d.Input(statement).SendAt(d.At(48*time.Hour), "t4", 100)
	fmt.Println(d.Output(results).Map())
	// Output: map[t1:fine t2:missing at the bank t3:missing in the shop]
}

// Keep an address label for each purchase. When the customer moves, the label changes.
func ExampleTable_JoinForeign() {
	b := topology.NewUnordered()
	addresses := b.Table("customers", customers, store.FiniteKeys(100_000))
	b.Table("purchases", purchases, store.FiniteKeys(1_000_000)).
		JoinForeign("purchase-customer", addresses,
			func(_ string, p purchase) (string, bool) { return p.Customer, true },
			func(_ purchase, c customer) string { return c.Name + ", " + c.City }).
		To(labels)

	d := topologytest.Must(b.Build())
	d.Input(customers).Send("c1", customer{"Anna", "Vienna"})
	d.Input(purchases).Send("p1", purchase{"c1", "AT", 990})
	d.Input(customers).Send("c1", customer{"Anna", "Graz"})
	for _, r := range d.Output(labels).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// p1 Anna, Vienna
	// p1 Anna, Graz
}
