//go:build drills

// Command meter is the service of the long story. It bills the usage of an API, and is written as a
// user would write it.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"time"

	_ "github.com/mattn/go-sqlite3"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

var (
	prefix   = flag.String("prefix", "", "of the topics")
	database = flag.String("database", "", "the SQLite database")

	// These stand for later builds.
	hasLatest      = flag.Bool("latest", false, "keep the id of the latest reading in each account")
	hasPartner     = flag.Bool("partner", false, "also bill the usage that a partner reports")
	hasRepartition = flag.Bool("repartition", false, "read the usage through a repartition topic")
	hasTotals      = flag.Bool("totals", false, "sum the units of each customer")
	isFixed        = flag.Bool("fixed", false, "fix two bugs: bulk usage pays the full price, and refunds fail")
)

type (
	// reading and price are keyed by customer.
	reading struct {
		ID    string    `json:"id"`
		Units int64     `json:"units"`
		At    time.Time `json:"at"`
	}
	price struct {
		Cents int64     `json:"cents"` // for one unit
		Since time.Time `json:"since"`
	}
	charge struct {
		ID    string
		Cents int64
	}
	account struct {
		Readings int64 `json:"readings"`
		Cents    int64 `json:"cents"`
	}
	accountWithLatest struct {
		Readings int64  `json:"readings"`
		Cents    int64  `json:"cents"`
		Latest   string `json:"latest"`
	}
	spender struct {
		Customer string `json:"customer"`
		Cents    int64  `json:"cents"`
	}
)

var (
	hours     = window.Tumbling(time.Hour).Grace(5 * time.Minute).Retain(60 * 24 * time.Hour)
	customers = store.FiniteKeys(100_000)

	// serveAccounts is set by keepAccounts, because the type of an account depends on the build.
	serveAccounts func(*kolk.App, *sql.DB) error
)

func topic[V any](name string) topology.Topic[string, V] {
	return topology.JSONTopic[V](*prefix + name)
}

func readings(name string) topology.Topic[string, reading] {
	return topic[reading](name).TimedBy(func(_ string, r reading) time.Time { return r.At })
}

func byHour[K comparable, V any](name string) topology.Topic[window.Key[K], V] {
	return topology.NewTopic(*prefix+name, window.JSONKeySerde[K](), serde.JSON[V]())
}

func meter() (*topology.Topology, error) {
	b := topology.NewStrict(0)
	b.DefaultJSON()
	usage := b.Stream(readings("usage"))
	if *hasRepartition {
		usage = usage.Repartition("usage", topology.Partitions(4))
	}
	usage = usage.Deduplicate("seen", 2*time.Hour, func(_ string, r reading) string { return r.ID })
	if *hasPartner {
		// Downstream of Deduplicate, which would hide it if a deploy read this topic twice.
		usage = usage.Merge(b.Stream(readings("partner")))
	}
	if *hasTotals {
		addUnits := func(_ string, r reading, units int64) int64 { return units + r.Units }
		usage.GroupByKey().Aggregate("totals", serde.Int64(), customers, addUnits).To(topic[int64]("totals"))
	}
	prices := topic[price]("prices").TimedBy(func(_ string, p price) time.Time { return p.Since })
	charges := usage.JoinTable(b.Table("prices", prices, customers), bill, topology.Named("bill")).GroupByKey()

	if *hasLatest {
		keepAccounts(charges, func(_ string, c charge, a accountWithLatest) accountWithLatest {
			return accountWithLatest{a.Readings + 1, a.Cents + c.Cents, c.ID}
		})
	} else {
		keepAccounts(charges, func(_ string, c charge, a account) account {
			return account{a.Readings + 1, a.Cents + c.Cents}
		})
	}

	hourly := charges.Windowed(hours).
		Aggregate("hourly", serde.Int64(), func(_ string, c charge, sum int64) int64 { return sum + c.Cents })
	hourly.To(byHour[string, int64]("hourly"))
	hourly.Final().To(byHour[string, int64]("invoices"))
	spenders := hourly.Regroup(func(k window.Key[string], cents int64) (string, spender) {
		return "all", spender{k.Key, cents}
	})
	topology.WindowTableTop(spenders, "best", 3, func(s spender) int64 { return s.Cents }).
		Slots().To(byHour[topology.Slot[string], spender]("best"))
	return b.Build()
}

func bill(r reading, p price) charge {
	if !*isFixed && r.Units < 0 {
		panic("refunds have no price")
	}
	if *isFixed && r.Units >= 1000 {
		return charge{r.ID, r.Units * p.Cents / 100}
	}
	return charge{r.ID, r.Units * p.Cents}
}

func keepAccounts[A any](charges topology.Grouped[string, charge], add func(string, charge, A) A) {
	accounts := charges.Aggregate("accounts", serde.JSON[A](), customers, add)
	accounts.To(topic[A]("accounts"))
	handle := accounts.Store()
	serveAccounts = func(app *kolk.App, db *sql.DB) error {
		reader := app.Store(handle)
		app.Handle("GET /accounts/{customer}", handler(func(r *http.Request) (any, error) {
			ctx := store.After(r.Context(), store.Token(r.FormValue("after")))
			a, _, err := reader.Get(ctx, r.PathValue("customer"))
			return a, err
		}))
		return copyTo(app, db, topic[A]("accounts"), "accounts", "customer")
	}
}

// handler responds with JSON. Status 503 tells the caller to try again.
type handler func(*http.Request) (any, error)

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response, err := h(r)
	var body []byte
	if err == nil {
		body, err = json.Marshal(response)
	}
	switch {
	case errors.Is(err, store.ErrToken):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		fmt.Fprintf(w, "%s\n", body)
	}
}

func copyTo[K comparable, V any](app *kolk.App, db *sql.DB, t topology.Topic[K, V], table string, key ...string) error {
	sink, err := sqlsink.UpsertWith(db, t, sqlsink.UpsertConfig{Table: table, Key: key, NoSessions: true})
	if err == nil {
		sink.Attach(app)
	}
	return err
}

func setup(_ context.Context, app *kolk.App) error {
	app.Handle("POST /usage/{customer}", handler(func(r *http.Request) (any, error) {
		var used reading
		if err := json.NewDecoder(r.Body).Decode(&used); err != nil {
			return nil, err
		}
		return app.Send(r.Context(), readings("usage"), r.PathValue("customer"), used)
	}))
	db, err := sql.Open("sqlite3", *database)
	if err != nil {
		return err
	}
	if *hasTotals {
		err = copyTo(app, db, topic[int64]("totals"), "totals", "customer")
	}
	return errors.Join(err,
		serveAccounts(app, db),
		copyTo(app, db, byHour[string, int64]("hourly"), "hourly", "customer", "window_start", "window_end"),
		copyTo(app, db, byHour[string, int64]("invoices"), "invoices", "customer", "window_start"),
		copyTo(app, db, byHour[topology.Slot[string], spender]("best"), "best", "board", "window_start", "slot"))
}

func main() {
	cli.Main(cli.Service{Config: kolk.Config{Application: "meter"}, Topology: meter, Setup: setup, NoSideEffects: true})
}
