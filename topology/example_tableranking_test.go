package topology_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

// seller says how often a product was sold.
type seller struct {
	Product string
	Sold    int64
}

var soldProducts = topology.NewTopic("sales", serde.String(), serde.String()) // by product

// Keep the three best sellers.
func ExampleTableTop() {
	best := topology.NewTopic("best-sellers", serde.String(), serde.JSON[[]seller]())
	b := topology.NewUnordered()
	b.Default(serde.JSON[seller]())
	products := store.FiniteKeys(100_000)
	sellers := b.Stream(soldProducts).GroupByKey().Count("sold", products).
		GroupBy(func(product string, n int64) (string, seller) { return "all", seller{product, n} })
	topology.TableTop(sellers, "best", products, 3, func(s seller) int64 { return s.Sold }).Lists().To(best)

	d := topologytest.Must(b.Build())
	for product := range strings.FieldsSeq("tea tea tea tea tea jam jam oil rye rye rye") {
		d.Input(soldProducts).Send(product, "sale")
	}
	fmt.Println(d.Output(best).Map()["all"])
	// Output:
	// [{tea 5} {rye 3} {jam 2}]
}

// Send the two best sellers of each hour.
func ExampleWindowTableTop() {
	hours := window.Tumbling(time.Hour).Grace(time.Minute)
	best := topology.NewTopic("best-sellers", window.KeySerde(serde.String(), hours), serde.JSON[[]seller]())
	b := topology.NewUnordered()
	b.Default(serde.JSON[seller]())
	sellers := b.Stream(soldProducts).GroupByKey().Windowed(hours).Count("sold").
		Regroup(func(k window.Key[string], n int64) (string, seller) { return "all", seller{k.Key, n} })
	topology.WindowTableTop(sellers, "best", 2, func(s seller) int64 { return s.Sold }).Final().To(best)

	d := topologytest.Must(b.Build())
	for product := range strings.FieldsSeq("tea jam tea oil oil oil") {
		d.Input(soldProducts).Send(product, "sale")
	}
	d.Input(soldProducts).SendAt(d.At(2*time.Hour), "jam", "sale")
	fmt.Println(d.Output(best).Take()[0].Value)
	// Output:
	// [{oil 3} {tea 2}]
}

// Count the bidders who lead for some lot.
func ExampleGroupedTable_CountDistinct() {
	leaders := topology.NewTopic("leaders", serde.String(), serde.Int64())
	b := topology.NewUnordered()
	b.Table("leading", lotBids, store.FiniteKeys(1000)).
		GroupBy(func(_ string, b lotBid) (string, string) { return "all", b.Bidder }).
		CountDistinct("leaders", store.FiniteKeys(1000), func(bidder string) string { return bidder }).To(leaders)

	d := topologytest.Must(b.Build())
	in := d.Input(lotBids)
	in.Send("vase", lotBid{"anna", 100})
	in.Send("lamp", lotBid{"bert", 500})
	in.Send("vase", lotBid{"bert", 200}) // anna leads nowhere now
	for _, r := range d.Output(leaders).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// all 1
	// all 2
	// all 1
}

// Count the products of each hour that were sold more than once.
func ExampleWindowTable_Regroup() {
	hours := window.Tumbling(time.Hour)
	results := topology.NewTopic("popular", window.KeySerde(serde.String(), hours), serde.Int64())
	b := topology.NewUnordered()
	b.Stream(soldProducts).GroupByKey().Windowed(hours).Count("sold").
		Filter(func(_ window.Key[string], n int64) bool { return n > 1 }).
		Regroup(func(k window.Key[string], _ int64) (string, string) { return "all", k.Key }).
		CountDistinct("popular", func(product string) string { return product }).To(results)

	d := topologytest.Must(b.Build())
	for product := range strings.FieldsSeq("tea jam tea oil oil oil") {
		d.Input(soldProducts).Send(product, "sale")
	}
	for _, r := range d.Output(results).Take() {
		fmt.Println(r.Key.Key, r.Value)
	}
	// Output:
	// all 1
	// all 2
}
