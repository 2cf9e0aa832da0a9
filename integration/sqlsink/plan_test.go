//go:build unix

package sqlsink

import (
	"strings"

	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

func planOfMissingColumn(w *world) {
	w.table("totals (customer varchar(100) PRIMARY KEY, orders bigint)")
	app := copier(w.config, w.name+".in", w.name+".other")
	must(sqlsink.Upsert(w.db, topology.JSONTopic[total](w.out), "totals", "customer")).Attach(app)
	newSink(w.driver, w.db, w.out, sqlsink.Config[string, string]{Name: "own",
		Statement: "INSERT INTO totals (customer, cents) VALUES ($1, 1)",
		Args:      func(r processor.Record[string, string]) []any { return []any{r.Key} }}).Attach(app)
	checks := host.Of(app).SinkChecks
	for i := range 2 {
		if n := checks[i](w.Context()); n == nil || !strings.Contains(n.Problem, "cents") {
			w.Errorf("without the column, sink %d has the warning %v", i, n)
		}
	}
	w.exec("ALTER TABLE totals ADD COLUMN cents bigint")
	// pgx keeps the columns of a statement for each connection, and each plan is a new process.
	w.db.SetMaxIdleConns(0)
	for i := range 2 {
		if n := checks[i](w.Context()); n != nil {
			w.Errorf("with the column, sink %d has the warning %v", i, n)
		}
	}
}
