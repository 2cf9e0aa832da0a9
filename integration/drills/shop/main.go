//go:build drills

// Command shop is the service of the drills. It is written as a user would write it, and mixes what
// a real service mixes. Python sends it purchases and the customers' plans.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"time"

	_ "github.com/mattn/go-sqlite3"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var (
	prefix   = flag.String("prefix", "", "of the topics")
	database = flag.String("database", "", "the SQLite database with the table hourly")
	service  = flag.String("risks", "", "the URL of the service that rates purchases")

	// These stand for other builds.
	hasRefunds  = flag.Bool("refunds", false, "accept negative cents")
	limit       = flag.Int64("cap", 0, "the highest price")
	hasAccounts = flag.Bool("accounts", false, "keep the totals in another type")
)

type (
	// event is a purchase. Its key is the cart.
	event struct {
		ID       string    `json:"id"`
		Customer string    `json:"customer"`
		Cents    int64     `json:"cents"`
		At       time.Time `json:"at"`
		Checkout bool      `json:"checkout"`
	}
	plan struct {
		Name   string `json:"name"`
		Region string `json:"region"`
	}
	rated struct {
		ID   string `json:"id"`
		Risk int64  `json:"risk"`
	}
	sale struct {
		Region string `json:"region"`
		Cents  int64  `json:"cents"`
	}
	spender struct {
		Customer string `json:"customer"`
		Cents    int64  `json:"cents"`
	}
	total struct {
		Events int64 `json:"events"`
		Cents  int64 `json:"cents"`
	}
	account struct{ Purchases, Paid int64 } // cannot read the JSON of a total
)

var (
	text      = serde.String()
	hours     = window.Tumbling(time.Hour).Grace(5 * time.Minute)
	customers = store.FiniteKeys(100_000)
	carts     = store.NewKeyValue("carts", text, serde.Int64(), store.TTL(24*time.Hour))
	deadlines = store.NewTimers("deadlines", text)
)

func topic[V any](name string) topology.Topic[string, V] {
	return topology.NewTopic(*prefix+name, text, serde.JSON[V]())
}

func byHour[V any](name string) topology.Topic[window.Key[string], V] {
	return topology.NewTopic(*prefix+name, window.KeySerde(text, hours), serde.JSON[V]())
}

func shop() (*topology.Topology, error) {
	b := topology.NewUnordered()
	b.Default(serde.JSON[sale]())
	b.Default(serde.JSON[spender]())
	plans := b.Table("plans", topic[plan]("plans").Repartitioned(), customers)
	events := topic[event]("events").PartitionedAs(topology.Librdkafka).
		TimedBy(func(_ string, e event) time.Time { return e.At })
	seen := b.Stream(events).Deduplicate("seen", 24*time.Hour, func(_ string, e event) string { return e.ID })

	seen.ProcessValues("watch", func() *watch { return new(watch) }, carts, deadlines).To(topic[int64]("abandoned"))
	seen.FilterValues(func(e event) bool { return e.Cents > 800 }).
		LookUpAsync("rate", topology.Calls{AtOnce: 8, Timeout: 5 * time.Second, Retries: 1}, rate).
		To(topic[rated]("risks"))

	sales := seen.SelectKey(func(_ string, e event) string { return e.Customer }).
		Repartition("by-customer").
		JoinTable(plans, price, topology.Named("price")).
		GroupByKey()
	totals(sales).To(topic[total]("totals"))
	hourly := sales.Windowed(hours).
		Reduce("hourly", func(sum, s sale) sale { return sale{s.Region, sum.Cents + s.Cents} }).
		Final()
	hourly.MapValues(func(s sale) int64 { return s.Cents }).To(byHour[int64]("hourly"))
	regions := hourly.Regroup(func(k window.Key[string], s sale) (string, spender) {
		return s.Region, spender{k.Key, s.Cents}
	})
	topology.WindowTop(regions, "best", 3, func(s spender) int64 { return s.Cents }).Final().To(byHour[[]spender]("best"))
	return b.Build()
}

func price(e event, p plan) sale {
	if e.Cents < 0 && !*hasRefunds {
		panic("refunds have no price")
	}
	if p.Name == "gold" {
		e.Cents /= 2
	}
	if *limit > 0 {
		e.Cents = min(e.Cents, *limit)
	}
	return sale{p.Region, e.Cents}
}

func totals(sales topology.Grouped[string, sale]) topology.Table[string, total] {
	if *hasAccounts {
		return sales.Aggregate("totals", serde.JSON[account](), customers, func(_ string, s sale, a account) account {
			return account{a.Purchases + 1, a.Paid + s.Cents}
		}).MapValues(func(a account) total { return total{a.Purchases, a.Paid} })
	}
	return sales.Aggregate("totals", serde.JSON[total](), customers, func(_ string, s sale, t total) total {
		return total{t.Events + 1, t.Cents + s.Cents}
	})
}

// watch sends the cents in a cart that has had no checkout an hour after its last purchase.
type watch struct {
	carts     store.KeyValue[string, int64]
	deadlines *store.Timers[string]
}

func (w *watch) Init(ctx *processor.FixedKeyContext[string, int64]) error {
	w.carts = ctx.Store(carts)
	w.deadlines = ctx.Timers(deadlines, processor.StreamTime, func(cart, _ string, at time.Time) error {
		cents, _ := w.carts.Get(cart)
		w.carts.Delete(cart)
		ctx.Forward(ctx.Record(cart, cents, at))
		return nil
	})
	return nil
}

func (w *watch) Process(_ *processor.FixedKeyContext[string, int64], r processor.FixedKeyRecord[string, event]) error {
	if r.Value.Checkout {
		w.carts.Delete(r.Key())
		w.deadlines.Cancel(r.Key(), "abandoned")
		return nil
	}
	cents, _ := w.carts.Get(r.Key())
	w.carts.Put(r.Key(), cents+r.Value.Cents)
	w.deadlines.Set(r.Key(), "abandoned", r.Time.Add(time.Hour))
	return nil
}

func rate(ctx context.Context, _ string, e event) (rated, error) {
	answer := rated{ID: e.ID}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprint(*service, "?cents=", e.Cents), nil)
	if err != nil {
		return answer, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return answer, &serde.Outage{Err: err}
	}
	defer resp.Body.Close()
	switch err := fmt.Errorf("the service answers %s", resp.Status); resp.StatusCode {
	case http.StatusOK:
	case http.StatusServiceUnavailable:
		return answer, &serde.Outage{Err: err}
	default:
		return answer, err
	}
	err = json.NewDecoder(resp.Body).Decode(&answer.Risk)
	return answer, err
}

func copyHours(_ context.Context, app *kolk.App) error {
	db, err := sql.Open("sqlite3", *database)
	if err != nil {
		return err
	}
	sink, err := sqlsink.New(db, byHour[int64]("hourly"), sqlsink.Config[window.Key[string], int64]{
		Name:      "hourly",
		Statement: "INSERT INTO hourly VALUES (?, ?, ?) ON CONFLICT (customer, hour) DO UPDATE SET cents = excluded.cents",
		Args: func(r processor.Record[window.Key[string], int64]) []any {
			return []any{r.Key.Key, r.Key.Start(), r.Value}
		},
	})
	if err == nil {
		sink.Attach(app)
	}
	return err
}

func main() {
	toAccount := func(t total) (account, error) { return account{t.Events, t.Cents}, nil }
	cli.Main(cli.Service{
		Config:        kolk.Config{Application: "shop"},
		Topology:      shop,
		Setup:         copyHours,
		Migrations:    []cli.Migration{cli.ConvertValues("totals", serde.JSON[total](), toAccount)},
		NoSideEffects: true,
	})
}
