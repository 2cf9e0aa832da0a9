package manual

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

func Example_rankings() {
	type seller struct {
		Product string
		Sold    int64
	}
	sales := topology.JSONTopic[string]("sales")
	best := topology.JSONTopic[[]seller]("best")
	products := store.FiniteKeys(1000)
	b := topology.New()
	b.DefaultJSON()
	sellers := b.Stream(sales).GroupByKey().Count("sold", products).
		GroupBy(func(product string, n int64) (string, seller) { return "all", seller{product, n} })
	topology.TableTop(sellers, "best", products, 2, func(s seller) int64 { return s.Sold }).Lists().To(best)

	d := topologytest.Must(b.Build())
	for product := range strings.FieldsSeq("tea jam tea oil oil oil") {
		d.Input(sales).Send(product, "ann")
	}
	fmt.Println(d.Output(best).Map())
	// Output:
	// map[all:[{oil 3} {tea 2}]]
}

func Example_rankingsTop() {
	b := topology.New()
	b.DefaultJSON()
	bids, highest := topology.JSONTopic[int]("bids"), topology.JSONTopic[[]int]("highest") // by lot
	topology.Top(b.Stream(bids).GroupByKey(), "highest", store.FiniteKeys(1000), 2, func(cents int) int { return cents }).
		Lists().To(highest)

	d := topologytest.Must(b.Build())
	for _, cents := range []int{100, 300, 50, 200} {
		d.Input(bids).Send("vase", cents)
	}
	for _, r := range d.Output(highest).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// vase [100]
	// vase [300 100]
	// vase [300 200]
}

func Example_rankingsDistinct() {
	b := topology.New()
	views, visitors := topology.JSONTopic[string]("views"), topology.JSONTopic[int64]("visitors") // by page
	b.Stream(views).GroupByKey().
		CountDistinct("visitors", store.TTL(24*time.Hour), func(user string) string { return user }).
		To(visitors)

	d := topologytest.Must(b.Build())
	for user := range strings.FieldsSeq("ann bo ann ann") {
		d.Input(views).Send("/cart", user)
	}
	for _, r := range d.Output(visitors).Take() {
		fmt.Println(r.Key, r.Value)
	}
	// Output:
	// /cart 1
	// /cart 2
}

func Example_rankingsRegroup() {
	views := topology.JSONTopic[string]("views")
	peaks := topology.NewTopic("peaks", window.JSONKeySerde[string](), serde.JSON[int64]())
	b := topology.New()
	b.Stream(views).GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("views").Final().
		Regroup(func(_ window.Key[string], n int64) (string, int64) { return "site", n }).
		Reduce("peaks", func(most, n int64) int64 { return max(most, n) }).Final().To(peaks)

	d := topologytest.Must(b.Build())
	for page := range strings.FieldsSeq("/cart /home /home /home /cart") {
		d.Input(views).Send(page, "ann")
	}
	d.End()
	fmt.Println(d.Output(peaks).Map())
	// Output:
	// map[site [2026-01-01T00:00:00Z, 2026-01-01T01:00:00Z]:3]
}
