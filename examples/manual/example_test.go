package manual

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/debezium"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/avro"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/serde/registry/registrytest"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/topology/topologytest"
	"github.com/kolkstreams/kolk/window"
)

func Example_event_time() {
	prices, orders := topology.JSONTopic[int]("prices"), topology.JSONTopic[string]("orders")
	bills := topology.JSONTopic[int]("bills")
	b := topology.New()
	b.Ordered()
	b.Stream(orders).
		SelectKey(func(_, product string) string { return product }).
		Repartition("by-product").
		JoinTable(b.Table("prices", prices, store.FiniteKeys(1000)), func(_ string, cents int) int { return cents }).
		To(bills)

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Partitions(3), topologytest.RandomSpeeds(1))
	d.Input(prices).SendAt(d.At(-3*time.Hour), "tea", 200)
	d.Input(orders).SendAt(d.At(-2*time.Hour), "order-1", "tea")
	d.Input(prices).SendAt(d.At(-time.Hour), "tea", 250)
	d.CatchUp() // reads all three as a backlog
	fmt.Println(d.Output(bills).Map())
	// Output:
	// map[tea:200]
}

func Example_sources() {
	plans := topology.NewTopic("plans", serde.String(), serde.String())
	b := topology.New()
	latest := b.Table("plans", plans, store.FiniteKeys(1000)).Store()
	changes := b.Stream(plans).GroupByKey().Count("changes", store.FiniteKeys(1000)).Store()

	d := topologytest.Must(b.Build())
	d.Input(plans).Send("ann", "free")
	d.Input(plans).Send("ann", "gold")
	fmt.Println(d.Store(latest).Get(context.Background(), "ann"))
	fmt.Println(d.Store(changes).Get(context.Background(), "ann"))
	// Output:
	// gold true <nil>
	// 2 true <nil>
}

func Example_windows() {
	views := topology.JSONTopic[string]("views")
	hourly := topology.NewTopic("hourly", window.JSONKeySerde[string](), serde.JSON[int64]())
	hours := window.Tumbling(time.Hour).Grace(time.Minute)
	b := topology.New()
	b.Stream(views).GroupByKey().Windowed(hours).Count("views").Final().To(hourly)

	d := topologytest.Must(b.Build())
	d.Input(views).SendAt(d.At(5*time.Minute), "ann", "/")
	d.Input(views).SendAt(d.At(20*time.Minute), "ann", "/cart")
	d.End() // closes the hour
	for _, r := range d.Records("hourly") {
		fmt.Printf("%s %s\n", r.Key, r.Value)
	}
	// Output:
	// {"key":"ann","start":"2026-01-01T00:00:00.000Z","end":"2026-01-01T01:00:00.000Z"} 2
}

func Example_joins() {
	cities := topology.JSONTopic[string]("cities")
	orders := topology.JSONTopic[string]("orders")
	parcels := topology.JSONTopic[string]("parcels")
	b := topology.New()
	homes := b.Table("homes", cities, store.FiniteKeys(1000))
	b.Stream(orders).JoinTable(homes, func(item, city string) string { return item + " to " + city }).To(parcels)

	d := topologytest.Must(b.Build())
	d.Input(cities).Send("ann", "Oslo")
	d.Input(orders).Send("ann", "tea")
	d.Input(orders).Send("bo", "jam") // has no row
	fmt.Println(d.Output(parcels).Map(), d.Drops()[0].Reason)
	// Output:
	// map[ann:tea to Oslo] no_row
}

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

var deadlines = store.NewTimers("deadlines", serde.String())

type watch struct{ timers *store.Timers[string] }

func (w *watch) Init(ctx *processor.Context[string, string]) error {
	w.timers = ctx.Timers(deadlines, processor.StreamTime, func(machine, _ string, at time.Time) error {
		ctx.Forward(processor.Record[string, string]{Key: machine, Value: "quiet", Time: at})
		return nil
	})
	return nil
}

func (w *watch) Process(_ *processor.Context[string, string], r processor.Record[string, string]) error {
	w.timers.Set(r.Key, "quiet", r.Time.Add(time.Minute))
	return nil
}

func Example_processors() {
	beats, alarms := topology.JSONTopic[string]("beats"), topology.JSONTopic[string]("alarms")
	b := topology.New()
	b.Stream(beats).Process("watch", func() *watch { return new(watch) }, deadlines).To(alarms)

	d := topologytest.Must(b.Build())
	d.Input(beats).SendAt(d.At(0), "pump", "ok")
	d.AdvanceEventTime(d.At(2 * time.Minute))
	fmt.Println(d.Output(alarms).Map())
	// Output:
	// map[pump:quiet]
}

func Example_services() {
	logins, cities := topology.JSONTopic[string]("logins"), topology.JSONTopic[string]("cities")
	locate := func(ctx context.Context, user, postcode string) (string, error) {
		return "Oslo", nil // call your service here
	}
	calls := topology.Calls{AtOnce: 100, Timeout: 5 * time.Second, Retries: 2}
	b := topology.New()
	b.Stream(logins).LookUpAsync("locate", calls, locate).To(cities)

	d := topologytest.Must(b.Build())
	d.Input(logins).Send("ann", "0150")
	fmt.Println(d.Output(cities).Map())
	// Output:
	// map[ann:Oslo]
}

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

func Example_requests() {
	votes := topology.JSONTopic[string]("votes")
	b := topology.New()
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

func Example_errors() {
	typed, amounts := topology.JSONTopic[string]("typed"), topology.JSONTopic[int64]("amounts")
	parse := func(s string) (int64, error) { return strconv.ParseInt(s, 10, 64) }
	b := topology.New()
	b.Stream(typed).TryMapValues(parse, topology.OnError(topology.DeadLetter("bad"))).To(amounts)

	d := topologytest.Must(b.Build())
	d.Input(typed).Send("ann", "ten")
	d.Input(typed).Send("bo", "12")
	why, _ := d.DeadLetters("bad")[0].Headers.Get("__streams.errors.message")
	fmt.Printf("%v\n%s\n", d.Output(amounts).Map(), why)
	// Output:
	// map[bo:12]
	// strconv.ParseInt: parsing "ten": invalid syntax
}

func Example_json() {
	type order struct {
		CustomerID string
		Cents      int64
	}
	type charge struct{ Cents int64 }
	orders := topology.JSONTopic[order]("orders")
	b := topology.New()
	b.DefaultJSON()
	b.Stream(orders).
		Map(func(_ string, o order) (string, charge) { return o.CustomerID, charge{o.Cents} }).
		Repartition("by-customer"). // needs a serde for charge
		To(topology.JSONTopic[charge]("charges"))

	d := topologytest.Must(b.Build())
	d.Input(orders).SendBytes([]byte("o1"), []byte(`{"customer_id": "ann", "cents": 250.0}`))
	r := d.Records("charges")[0]
	fmt.Printf("%s %s\n", r.Key, r.Value)
	// Output:
	// ann {"Cents":250}
}

func Example_formats() {
	type Order struct {
		Cents int64   `avro:"cents"`
		Note  *string `avro:"note"`
	}
	reg, _ := registrytest.New() // in a service: reg, err := registry.New(url)
	orders := topology.NewTopic("orders", serde.String(), avro.For[Order](reg, registry.AutoRegister()))

	record, err := orders.Record("o1", Order{Cents: 995})
	if err != nil {
		panic(err)
	}
	fmt.Printf("%x\n", record.Value)
	fmt.Println(orders.Decode(record))
	// Output:
	// 0000000001c60f00
	// o1 {995 <nil>} <nil>
}

func Example_keys() {
	users := topology.JSONTopic[string]("users")
	b := topology.New()
	all := b.Stream(users)
	all.To(topology.JSONTopic[string]("java"))
	all.To(topology.JSONTopic[string]("python").PartitionedAs(topology.Librdkafka))

	top, err := b.Build()
	d := topologytest.Must(top, err, topologytest.Partitions(6))
	d.Input(users).Send("ann", "Oslo")
	fmt.Println(d.Records("java")[0].Partition, d.Records("python")[0].Partition)
	// Output:
	// 2 3
}

func Example_cdc() {
	type customer struct{ Country string }
	customers := debezium.JSON[int64, customer]("shop.public.customers")
	b := topology.New()
	table := debezium.Rows(b, customers).ToTable("customers", store.FiniteKeys(1000)).Store()

	d := topologytest.Must(b.Build())
	d.Input(customers).SendBytes([]byte(`{"id":7}`), []byte(`{"op":"c","after":{"id":7,"country":"NL"}}`))
	fmt.Println(d.Store(table).Get(context.Background(), 7))
	// Output:
	// &{NL} true <nil>
}

func Example_global_tables() {
	topic := topology.JSONTopic[bool]("flags")
	b := topology.New()
	flags := b.GlobalTable("flags", topic, store.FiniteKeys(1000))
	flags.OnChange(func(name string, isOn *bool) { fmt.Println("changed:", name, isOn != nil && *isOn) })

	d := topologytest.Must(b.Build())
	d.Input(topic).Send("dark-mode", true)
	fmt.Println(d.Store(flags.Store()).Get(context.Background(), "dark-mode"))
	// Output:
	// changed: dark-mode true
	// true true <nil>
}
