package topology_test

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// lotBid is a bid for a lot of an auction.
type lotBid struct {
	Bidder string
	Cents  int64
}

var lotBids = topology.NewTopic("bids", serde.String(), serde.JSON[lotBid]()) // by lot

// Count the bidders of each lot in the last day.
func ExampleGrouped_CountDistinct() {
	bidders := topology.NewTopic("bidders", serde.String(), serde.Int64())
	b := topology.NewUnordered()
	b.Stream(lotBids).GroupByKey().
		CountDistinct("bidders", store.TTL(24*time.Hour), func(b lotBid) string { return b.Bidder }).To(bidders)

	d := topologytest.Must(b.Build())
	in := d.Input(lotBids)
	in.SendAt(d.At(0), "vase", lotBid{"anna", 100})
	in.SendAt(d.At(time.Hour), "vase", lotBid{"bert", 200})
	in.SendAt(d.At(20*time.Hour), "vase", lotBid{"anna", 300}) // sends nothing
	in.SendAt(d.At(30*time.Hour), "vase", lotBid{"anna", 400}) // bert's day is over
	for _, r := range d.Output(bidders).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// vase 1
	// vase 2
	// vase 1
}

// Count the bids of each day, its bidders, and those who have bid over ten euros.
func ExampleWindowed_AggregateDistinct() {
	type day struct{ Bids, Bidders, HighBidders int64 }
	days := window.Daily(time.UTC)
	results := topology.NewTopic("days", window.KeySerde(serde.String(), days), serde.JSON[day]())
	b := topology.NewUnordered()
	b.Stream(lotBids).GroupBy(func(string, lotBid) string { return "all" }).Windowed(days).
		AggregateDistinct("days", serde.JSON[day](), func(_ string, b lotBid, d day, seen topology.Sets[string]) day {
			d.Bids++
			d.Bidders += seen.Add(0, b.Bidder)
			if b.Cents > 1000 {
				d.HighBidders += seen.Add(1, b.Bidder)
			}
			return d
		}).Final().To(results)

	d := topologytest.Must(b.Build())
	in := d.Input(lotBids)
	in.Send("vase", lotBid{"anna", 500})
	in.Send("vase", lotBid{"bert", 700})
	in.Send("lamp", lotBid{"anna", 1500})
	in.SendAt(d.At(24*time.Hour), "lamp", lotBid{"carl", 2000})
	fmt.Printf("%+v\n", d.Output(results).Take()[0].Value)
	// Output:
	// {Bids:3 Bidders:2 HighBidders:1}
}

// Keep the two highest bids of each lot, as updates of slots and as a sorted list for queries.
func ExampleTop() {
	slots := topology.NewTopic("top-bids", serde.JSON[topology.Slot[string]](), serde.JSON[lotBid]())
	b := topology.NewUnordered()
	b.Default(serde.JSON[[]lotBid]())
	top := topology.Top(b.Stream(lotBids).GroupByKey(), "top-bids", store.FiniteKeys(1000), 2,
		func(b lotBid) int64 { return b.Cents })
	top.Slots().To(slots)
	lists := top.Lists().Store()

	d := topologytest.Must(b.Build())
	in := d.Input(lotBids)
	in.Send("vase", lotBid{"anna", 100})
	in.Send("vase", lotBid{"bert", 300})
	in.Send("vase", lotBid{"carl", 100}) // as high as anna's, but later
	in.Send("vase", lotBid{"dora", 200})
	for _, r := range d.Output(slots).Take() {
		fmt.Println(r.Key, r.Value)
	}
	list, _, _ := d.Store(lists).Get(context.Background(), "vase")
	fmt.Println(list)
	// Output:
	// {vase 0} {anna 100}
	// {vase 1} {bert 300}
	// {vase 0} {dora 200}
	// [{bert 300} {dora 200}]
}

// Send the last two bids of each lot and hour.
func ExampleWindowLast() {
	hours := window.Tumbling(time.Hour).Grace(time.Minute)
	results := topology.NewTopic("last-bids", window.KeySerde(serde.String(), hours), serde.JSON[[]lotBid]())
	b := topology.NewUnordered()
	topology.WindowLast(b.Stream(lotBids).GroupByKey().Windowed(hours), "last-bids", 2).Final().To(results)

	d := topologytest.Must(b.Build())
	in := d.Input(lotBids)
	in.SendAt(d.At(30*time.Minute), "vase", lotBid{"bert", 200})
	in.SendAt(d.At(50*time.Minute), "vase", lotBid{"carl", 300})
	in.SendAt(d.At(10*time.Minute), "vase", lotBid{"anna", 100}) // comes last, but is older
	in.SendAt(d.At(2*time.Hour), "lamp", lotBid{"dora", 100})
	fmt.Println(d.Output(results).Take()[0].Value)
	// Output:
	// [{carl 300} {bert 200}]
}

// Keep each bidder's lowest bid among the lots where the bidder leads.
func ExampleGroupedTable_Min() {
	lowest := topology.NewTopic("lowest", serde.String(), serde.Int64())
	b := topology.NewUnordered()
	b.Table("leading", lotBids, store.FiniteKeys(1000)).
		GroupBy(func(_ string, b lotBid) (string, int64) { return b.Bidder, b.Cents }).
		Min("lowest", store.FiniteKeys(1000), func(cents int64) int64 { return cents }).To(lowest)

	d := topologytest.Must(b.Build())
	in := d.Input(lotBids)
	in.Send("vase", lotBid{"anna", 100})
	in.Send("lamp", lotBid{"anna", 500})
	in.Send("vase", lotBid{"bert", 200})
	for _, r := range d.Output(lowest).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// anna 100
	// anna 500
	// bert 200
}
