package examples

import (
	"context"
	"database/sql"
	"os"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// docs/sql-sink.md shows these parts of programs. integration/sqlsink runs such sinks on databases.

type spending struct{ Orders, Cents int64 }

var spent = topology.JSONTopic[spending]("totals") // by customer

func attachSink(_ context.Context, app *kolk.App) error {
	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL")) // import _ "github.com/jackc/pgx/v5/stdlib"
	if err != nil {
		return err
	}
	sink, err := sqlsink.UpsertWith(db, spent, sqlsink.UpsertConfig{Table: "totals", Key: []string{"customer"}})
	if err == nil {
		sink.Attach(app)
	}
	return err
}

var _ = attachSink

var _ = func(db *sql.DB) (*sqlsink.Sink, error) {
	sink, err := sqlsink.New(db, spent, sqlsink.Config[string, spending]{
		Name:      "history",
		Statement: "INSERT INTO history VALUES ($1, $2)",
		Args:      func(r processor.Record[string, spending]) []any { return []any{r.Key, r.Value.Cents} },
	})
	return sink, err
}
