package store_test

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

func ExampleAfter() {
	visits := topology.NewTopic("visits", serde.String(), serde.String())
	b := topology.NewUnordered()
	counts := b.Stream(visits).GroupByKey().Count("counts", store.FiniteKeys(100)).Store()
	app, ctx := topologytest.Must(b.Build()), context.Background() // or a kolk.App

	first, _ := app.Send(ctx, visits, "anna", "/")
	second, _ := app.Send(ctx, visits, "anna", "/cart")
	fmt.Println(app.Store(counts).Get(store.After(ctx, first.And(second)), "anna"))
	// Output: 2 true <nil>
}

func ExampleWatch() {
	visits := topology.NewTopic("visits", serde.String(), serde.String())
	b := topology.NewUnordered()
	counts := b.Stream(visits).GroupByKey().Count("counts", store.FiniteKeys(100)).Store()
	d := topologytest.Must(b.Build())

	for n, err := range store.Watch(context.Background(), d.Store(counts), "anna") {
		if fmt.Println(n.Value, n.Exists, err); n.Exists {
			break
		}
		d.Input(visits).Send("anna", "/")
	}
	// Output:
	// 0 false <nil>
	// 1 true <nil>
}

func ExampleFetchRange() {
	visits := topology.NewTopic("visits", serde.String(), serde.String())
	b := topology.NewUnordered()
	hourly := b.Stream(visits).GroupByKey().Windowed(window.Tumbling(time.Hour)).Count("hourly").Store()
	d := topologytest.Must(b.Build())
	for _, user := range []string{"anna", "bert", "bert", "carl"} {
		d.Input(visits).Send(user, "/")
	}

	for e, err := range store.FetchRange(context.Background(), d.Store(hourly), "b", "c", d.At(0), d.At(time.Hour)) {
		fmt.Println(e.Key.Key, e.Value, err)
	}
	// Output: bert 2 <nil>
}

func ExampleVersions() {
	plans := topology.NewTopic("plans", serde.String(), serde.String())
	b := topology.NewUnordered()
	history := b.VersionedTable("history", plans, store.FiniteKeys(100), 24*time.Hour).Store()
	d := topologytest.Must(b.Build())
	for hour, plan := range []string{"free", "basic", "gold"} {
		d.Input(plans).SendAt(d.At(time.Duration(hour)*time.Hour), "anna", plan)
	}

	newestFirst := store.Reverse(context.Background())
	for v, err := range store.Versions(newestFirst, d.Store(history), "anna", d.At(0), d.At(time.Hour)) {
		fmt.Println(v.Value, err)
	}
	// Output:
	// basic <nil>
	// free <nil>
}
