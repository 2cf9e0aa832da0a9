package topology_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

// A bid may come before its auction. It waits for a minute at most.
func ExampleStream_JoinTableWithin() {
	auctions := topology.NewTopic("auctions", serde.String(), serde.String())
	bids := topology.NewTopic("bids", serde.String(), serde.String()) // by auction
	offers := topology.NewTopic("offers", serde.String(), serde.String())
	b := topology.NewUnordered()
	items := b.Table("auctions", auctions, store.FiniteKeys(100_000))
	b.Stream(bids).
		JoinTableWithin("early-bids", items, time.Minute, func(bid, item string) string { return bid + " for " + item }).
		To(offers)

	d := topologytest.Must(b.Build())
	d.Input(bids).SendAt(d.At(0), "a1", "5 EUR")
	d.Input(bids).SendAt(d.At(0), "a2", "9 EUR")
	d.Input(auctions).SendAt(d.At(30*time.Second), "a1", "a lamp")
	d.Input(auctions).SendAt(d.At(2*time.Minute), "a2", "a chair") // too late
	fmt.Println(d.Output(offers).Map(), d.Drops()[0].Reason)
	// Output: map[a1:5 EUR for a lamp] no_row
}

// A visit is sent without a name if its visitor has not signed up within a minute.
func ExampleStream_LeftJoinTableWithin() {
	names := topology.NewTopic("names", serde.String(), serde.String())   // by visitor
	visits := topology.NewTopic("visits", serde.String(), serde.String()) // by visitor
	named := topology.NewTopic("named-visits", serde.String(), serde.String())
	b := topology.NewUnordered()
	known := b.Table("names", names, store.FiniteKeys(100_000))
	b.Stream(visits).
		LeftJoinTableWithin("early-visits", known, time.Minute, func(page string, name *string) string {
			if name == nil {
				return "somebody at " + page
			}
			return *name + " at " + page
		}).
		To(named)

	d := topologytest.Must(b.Build())
	d.Input(visits).SendAt(d.At(0), "v1", "/home")
	d.Input(names).SendAt(d.At(2*time.Minute), "v2", "Anna")
	d.Input(visits).SendAt(d.At(2*time.Minute), "v2", "/cart")
	fmt.Println(d.Output(named).Map())
	// Output: map[v1:somebody at /home v2:Anna at /cart]
}

// Ask a service for the city of each login, up to 64 times at once in each task.
func ExampleStream_LookUpAsync() {
	logins := topology.NewTopic("logins", serde.String(), serde.String()) // postcodes by user
	cities := topology.NewTopic("cities", serde.String(), serde.String())
	cityOf := func(_ context.Context, _, postcode string) (string, error) { // stands for the service
		if postcode == "1010" {
			return "Vienna", nil
		}
		return "", errors.New("unknown postcode")
	}
	b := topology.NewUnordered()
	b.Stream(logins).
		LookUpAsync("city", topology.Calls{AtOnce: 64, Timeout: 2 * time.Second, Retries: 3}, cityOf,
			topology.OnError(topology.DeadLetter("unplaced-logins"))).
		To(cities)

	d := topologytest.Must(b.Build())
	d.Input(logins).Send("anna", "1010")
	d.Input(logins).Send("ben", "0000")
	fmt.Printf("%v %s\n", d.Output(cities).Map(), d.DeadLetters("unplaced-logins")[0].Key)
	// Output: map[anna:Vienna] ben
}

// A price reaches Kafka after an order that it applies to. The order waits, and gets that price.
func ExampleWaitFor() {
	prices, orders := topology.JSONTopic[int]("prices"), topology.JSONTopic[int]("orders")
	bills := topology.JSONTopic[int]("bills")
	b := topology.NewStrict(2 * time.Second)
	history := b.VersionedTable("prices", prices, store.FiniteKeys(1000), time.Hour)
	b.Stream(orders).
		JoinAsOf(history, func(n, cents int) int { return n * cents }, topology.WaitFor("waiting", time.Minute)).
		To(bills)

	d := topologytest.Must(b.Build())
	d.Input(prices).SendAt(d.At(0), "tea", 200)
	d.Input(orders).SendAt(d.At(40*time.Second), "tea", 2)
	d.Input(prices).SendAt(d.At(10*time.Second), "tea", 250)
	d.End()
	fmt.Println(d.Output(bills).Map())
	// Output: map[tea:500]
}
