package manual

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func Example_queries() {
	views := topology.JSONTopic[string]("views")
	b := topology.New()
	counts := b.Stream(views).GroupByKey().Count("counts", store.FiniteKeys(1000)).Store()

	d := topologytest.Must(b.Build())
	d.Input(views).Send("ann", "/cart")
	reader := d.Store(counts) // in a service: app.Store(counts)
	fmt.Println(reader.Get(context.Background(), "ann"))
	fmt.Println(reader.Get(context.Background(), "bo"))
	// Output:
	// 1 true <nil>
	// 0 false <nil>
}

var _ = func(app *kolk.App, counts store.KeyValueHandle[string, int64]) {
	reader := app.Store(counts)
	app.Handle("GET /views/{user}", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n, found, err := reader.Get(r.Context(), r.PathValue("user"))
		switch {
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case !found:
			http.NotFound(w, r)
		default:
			fmt.Fprintln(w, n)
		}
	}))
}

func Example_queriesWindows() {
	views, ctx := topology.JSONTopic[string]("views"), context.Background()
	b := topology.New()
	hours := window.Tumbling(time.Hour).Retain(24 * time.Hour)
	hourly := b.Stream(views).GroupByKey().Windowed(hours).Count("hourly").Store()

	d := topologytest.Must(b.Build())
	for _, minute := range []time.Duration{10, 20, 70} {
		d.Input(views).SendAt(d.At(minute*time.Minute), "ann", "/cart")
	}
	for e, err := range d.Store(hourly).Fetch(ctx, "ann", d.At(0), d.At(24*time.Hour)) {
		fmt.Println(e.Key.Start().Format("15:04"), e.Value, err)
	}
	// Output:
	// 00:00 2 <nil>
	// 01:00 1 <nil>
}

func Example_queriesPrefix() {
	ctx := context.Background()
	b := topology.New()
	key := func(shop string, number int) string { return fmt.Sprintf("%s/%08d", shop, number) }
	topic := topology.JSONTopic[string]("orders")
	orders := b.Table("orders", topic, store.FiniteKeys(100_000)).Store()

	d := topologytest.Must(b.Build())
	d.Input(topic).Send(key("oslo", 9), "tea")
	d.Input(topic).Send(key("oslo", 120), "jam")
	d.Input(topic).Send(key("rome", 10), "oil")
	for e, err := range d.Store(orders).Prefix(ctx, []byte("oslo/")) {
		fmt.Println("prefix:", e.Key, e.Value, err)
	}
	for e, err := range d.Store(orders).Range(ctx, key("oslo", 5), key("oslo", 20)) {
		fmt.Println("range:", e.Key, e.Value, err)
	}
	// Output:
	// prefix: oslo/00000009 tea <nil>
	// prefix: oslo/00000120 jam <nil>
	// range: oslo/00000009 tea <nil>
}

func Example_queriesIndex() {
	ctx := context.Background()
	b := topology.New()
	cities := topology.JSONTopic[string]("cities") // customer -> city
	customers := store.FiniteKeys(100_000)
	byCity := b.Table("cities", cities, customers).
		GroupBy(func(customer, city string) (string, string) { return city + "/" + customer, customer }).
		Min("by-city", customers, func(customer string) string { return customer }).
		Store()

	d := topologytest.Must(b.Build())
	d.Input(cities).Send("ann", "oslo")
	d.Input(cities).Send("bo", "oslo")
	d.Input(cities).Send("cy", "oslo")
	d.Input(cities).Send("bo", "rome") // leaves oslo
	for e, err := range d.Store(byCity).Prefix(ctx, []byte("oslo/")) {
		fmt.Println(e.Value, err)
	}
	// Output:
	// ann <nil>
	// cy <nil>
}

var _ = func(w http.ResponseWriter, r *http.Request, reader store.KeyValueReader[string, int64]) {
	ctx := store.AllowStale(r.Context(), time.Minute)
	n, _, err := reader.Get(ctx, r.PathValue("user"))
	if age, isStale := store.Staleness(ctx); err == nil && isStale {
		fmt.Fprintf(w, "%d, up to %v ago\n", n, age)
	}
}
