package manual

import (
	"context"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
)

func Example_requests() {
	votes := topology.JSONTopic[string]("votes")
	b := topology.NewStrict(0) // the service writes all its inputs itself
	counts := b.Stream(votes).GroupByKey().Count("counts", store.FiniteKeys(1000)).Store()

	app, ctx := topologytest.Must(b.Build()), context.Background() // or a *kolk.App
	token, err := app.Send(ctx, votes, "tea", "ann")
	if err != nil {
		panic(err)
	}
	fmt.Println(app.Store(counts).Get(store.After(ctx, token), "tea"))
	// Output:
	// 1 true <nil>
}

func Example_rowBeforeRecord() {
	type Order struct {
		ID, Product string
		Cents       int64
	}
	products, orders := topology.JSONTopic[int64]("products"), topology.JSONTopic[Order]("orders")
	b := topology.NewStrict(0) // the service writes all its inputs itself
	b.DefaultJSON()
	prices := b.Table("prices", products, store.FiniteKeys(10_000))
	totals := b.Stream(orders).SelectKey(func(_ string, o Order) string { return o.Product }).Repartition("by-product").
		JoinTable(prices, func(o Order, cents int64) Order { o.Cents = cents; return o }).
		SelectKey(func(_ string, o Order) string { return o.ID }).ToTable("totals", store.TTL(time.Hour)).Store()
	priceList := prices.Store()

	app, ctx := topologytest.Must(b.Build()), context.Background()
	added, _ := app.Send(ctx, products, "tea", 350)
	fmt.Println(app.Store(priceList).Get(store.After(ctx, added), "tea"))
	ordered, _ := app.Send(ctx, orders, "o1", Order{ID: "o1", Product: "tea"})
	fmt.Println(app.Store(totals).Get(store.After(ctx, ordered), "o1"))
	// Output:
	// 350 true <nil>
	// {o1 tea 350} true <nil>
}

func Example_requestsWatch() {
	votes := topology.JSONTopic[string]("votes")
	b := topology.NewStrict(0) // the service writes all its inputs itself
	counts := b.Stream(votes).GroupByKey().Count("counts", store.FiniteKeys(1000)).Store()

	app, ctx := topologytest.Must(b.Build()), context.Background()
	for count, err := range store.Watch(ctx, app.Store(counts), "tea") {
		fmt.Println(count.Value, count.Exists, err)
		if err != nil || count.Value == 2 {
			break
		}
		app.Input(votes).Send("tea", "ann") // stands for another client's vote
	}
	// Output:
	// 0 false <nil>
	// 1 true <nil>
	// 2 true <nil>
}
