// Meter is a net/http service with its own main, which embeds kolk to add up usage by customer.
//
// The problem: the service already has a server, a log, signals and a database. It needs kolk's web
// page and commands without giving those up. docs/embedding.md explains the wiring.
//
//	echo '{"key": "anna", "value": 3}' | go run ./meter dev
//
// On Kafka, create the topics usage and usage-totals, and this table of PostgreSQL:
//
//	CREATE TABLE totals (customer TEXT PRIMARY KEY, value BIGINT)
//
//	export KOLK_BROKERS=localhost:9092 KOLK_STATE_DIR=state DATABASE_URL=postgres://localhost/meter
//	KOLK_HTTP_URL=http://localhost:8080/streams go run ./meter
//	curl localhost:8080/usage/anna -d units=3
//	go run ./meter status
package main

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/cli"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/topology"
)

var (
	usage  = topology.JSONTopic[int64]("usage") // units by customer
	totals = topology.JSONTopic[int64]("usage-totals")
	sums   store.KeyValueHandle[string, int64] // set by build
)

func build() (*topology.Topology, error) {
	b := topology.NewStrict(0) // the service writes its input itself, so nothing needs to wait
	table := b.Stream(usage).GroupByKey(topology.AnyOrder()).
		Reduce("sums", store.FiniteKeys(100_000), func(sum, units int64) int64 { return sum + units })
	table.To(totals)
	sums = table.Store()
	return b.Build()
}

// addUsage responds with the customer's total, once that includes the request.
func addUsage(app *kolk.App) http.HandlerFunc {
	reader := app.Store(sums)
	return func(w http.ResponseWriter, r *http.Request) {
		units, err := strconv.ParseInt(r.FormValue("units"), 10, 32)
		if err != nil {
			http.Error(w, "give units as a whole number", http.StatusBadRequest)
			return
		}
		var sum int64
		token, err := app.Send(r.Context(), usage, r.PathValue("customer"), units)
		if err == nil {
			sum, _, err = reader.Get(store.After(r.Context(), token), r.PathValue("customer"))
		}
		if err != nil { // the example bank shows how to make a retry safe
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, sum)
	}
}

func run(ctx context.Context, log *slog.Logger, db *sql.DB, server *http.Server) error {
	group, ctx := errgroup.WithContext(ctx)
	mux := http.NewServeMux()

	service := cli.Service{Topology: build, Config: kolk.Config{Application: "meter", Logger: log}, NoSideEffects: true}
	service.Setup = func(_ context.Context, app *kolk.App) error {
		sink, err := sqlsink.UpsertWith(db, totals, sqlsink.UpsertConfig{Table: "totals", Key: []string{"customer"}})
		if err == nil {
			sink.Attach(app)
		}
		return err
	}
	cli.RunCommand(service)           // exits after a command, such as "meter status"
	app, err := cli.New(ctx, service) // reads KOLK_BROKERS and the other settings
	if err != nil {
		return err
	}
	mux.Handle("/streams/", http.StripPrefix("/streams", app.Handler()))
	group.Go(func() error { return errors.Join(app.Run(ctx), shutDown(server)) }) // in this order

	mux.Handle("POST /usage/{customer}", addUsage(app))
	server.Handler = mux
	group.Go(func() error {
		err := server.ListenAndServe()
		if errors.Is(err, http.ErrServerClosed) {
			return nil
		}
		return err
	})
	return group.Wait()
}

// shutDown has a context of its own, because that of the service has ended.
func shutDown(server *http.Server) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return server.Shutdown(ctx)
}

func main() {
	log := zerolog.New(os.Stderr).Level(zerolog.InfoLevel).With().Timestamp().Logger()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once

	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err == nil {
		server := &http.Server{Addr: cmp.Or(os.Getenv("ADDRESS"), "localhost:8080"), ReadHeaderTimeout: 5 * time.Second}
		err = errors.Join(run(ctx, slog.New(zerolog.NewSlogHandler(log)), db, server), db.Close())
	}
	if err != nil {
		log.Fatal().Err(err).Msg("the service has failed")
	}
}
