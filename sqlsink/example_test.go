package sqlsink_test

import (
	"context"
	"database/sql"
	"os"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// A table of PostgreSQL follows an output topic.
func Example() {
	cities := topology.NewTopic("cities", serde.String(), serde.String())

	setup := func(_ context.Context, app *kolk.App) error {
		db, err := sql.Open("pgx", os.Getenv("DATABASE_URL")) // import _ "github.com/jackc/pgx/v5/stdlib"
		if err != nil {
			return err
		}
		sink, err := sqlsink.New(db, cities, sqlsink.Config[string, string]{
			Name:       "cities",
			Statement:  "INSERT INTO cities VALUES ($1, $2) ON CONFLICT (customer) DO UPDATE SET city = $2",
			Args:       func(r processor.Record[string, string]) []any { return []any{r.Key, r.Value} },
			Delete:     "DELETE FROM cities WHERE customer = $1",
			DeleteArgs: func(customer string) []any { return []any{customer} },
		})
		if err == nil {
			sink.Attach(app)
		}
		return err
	}
	_ = setup // for cli.Service.Setup
}

// The table has the columns customer, orders and cents. The record's key fills the first.
func ExampleUpsertWith() {
	type total struct{ Orders, Cents int64 }
	totals := topology.JSONTopic[total]("totals")

	setup := func(_ context.Context, app *kolk.App) error {
		db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
		if err != nil {
			return err
		}
		sink, err := sqlsink.UpsertWith(db, totals, sqlsink.UpsertConfig{Table: "totals", Key: []string{"customer"}})
		if err == nil {
			sink.Attach(app)
		}
		return err
	}
	_ = setup // for cli.Service.Setup
}
