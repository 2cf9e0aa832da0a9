//go:build unix

package sqlsink

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// These cases have servers of their own, since those of TestSink have no connections to spare.
func TestUpsertFollowsTheTypesOfItsColumns(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s server) {
		all := map[string]func(*world){"keys that a collation merges": upsertOfCollatedKeys}
		if s.driver != "sqlite3" {
			all["after ALTER of a precision"] = upsertAfterAlterOfPrecision
		}
		if s.driver == "pgx" {
			all["after ALTER"], all["during ALTER"] = upsertAfterAlter(""), upsertDuringAlter("")
			all["after ALTER of a key"] = upsertAfterAlterOfKey
			all["during CREATE INDEX and ALTER"] = upsertDuringIndexAndAlter
			all["small transactions"] = smallTransactionsSendNoCostlyQueries
		}
		if s.driver == "mysql" {
			all["during ALTER"] = upsertDuringAlterInMariaDB
		}
		if s.name == "PostgreSQL" { // the pooler allows no other mode, setting or user
			all["after ALTER with cached descriptions"] = upsertAfterAlter("&default_query_exec_mode=cache_describe")
			all["during ALTER under repeatable read"] = upsertDuringAlter(repeatableRead)
			all["after ALTER with column grants"] = upsertAfterAlterWithColumnGrants
		}
		runAtOnce(t, s, all)
	})
}

type product struct {
	Price, Weight float64
	Sold          time.Time
}

const (
	productsTable = "products (k text PRIMARY KEY, price int, weight real, sold date)"
	widenProducts = "ALTER TABLE products ALTER price TYPE numeric(12, 2), ALTER weight TYPE double precision, " +
		"ALTER sold TYPE timestamptz"
	roundProduct = `={"Price": 4, "Weight": 1, "Sold": "2026-03-01T00:00:00Z"}`
	exactProduct = `={"Price": 19.99, "Weight": 1234567.89, "Sold": "2026-03-01T09:30:15Z"}`
	exactRow     = "19.99 1234567.89 2026-03-01 09:30:15+00"
)

// startProducts gives the sink one connection, so that it meets the statements that it has prepared.
func (w *world) startProducts(url string) *kolk.App {
	db := w.open(url)
	db.SetMaxOpenConns(1)
	return w.attach(sqlsink.UpsertWith(db, topology.JSONTopic[product](w.out),
		sqlsink.UpsertConfig{Table: "products", Key: []string{"k"}, Timeout: time.Minute}))
}

// sendAndAwait returns when the sink has written the records.
func (w *world) sendAndAwait(pairs ...string) {
	w.Helper()
	records := w.records(0, pairs...)
	w.ok(w.client.ProduceSync(w.Context(), records...).FirstErr())
	w.selects(fmt.Sprint(records[len(records)-1].Offset+1), "SELECT next_offset FROM kolk_sink_offsets")
}

func (w *world) hasProducts(want string) {
	w.Helper()
	if got := w.query("SELECT DISTINCT price::text, weight::text, sold::text FROM products", " "); got != want {
		w.Errorf("the table has %s, want %s", got, want)
	}
}

func upsertAfterAlter(parameters string) func(*world) {
	return func(w *world) {
		w.table(productsTable)
		app := w.startProducts(w.url + parameters)
		many := func(value string) (pairs []string) {
			for i := range 32 {
				pairs = append(pairs, fmt.Sprint("k", i, value))
			}
			return pairs
		}
		w.sendAndAwait("k0" + roundProduct)
		w.sendAndAwait(many(roundProduct)...)
		w.exec(widenProducts)
		w.exec("DELETE FROM products WHERE k <> 'k0'")
		w.sendAndAwait("k0" + exactProduct)
		w.hasProducts(exactRow)
		w.sendAndAwait(many(exactProduct)...)
		w.hasProducts(exactRow)
		w.measures(app, "kolk_sink_retries_total", "0")
	}
}

// The migration holds its locks until the sink waits for one. After a tombstone, the sink does not
// look for an emptied table, so it waits inside its transaction.
func (w *world) migrateWhileSinkWaits(before, after string, pairs ...string) {
	w.Helper()
	w.sendAndAwait("old"+roundProduct, "absent")
	migration := must(w.db.Begin())
	defer migration.Rollback()
	must(migration.Exec(before))
	w.send(0, pairs...)
	w.selects("1", "SELECT count(*) FROM pg_locks WHERE relation = 'products'::regclass AND NOT granted "+
		"AND database = (SELECT oid FROM pg_database WHERE datname = current_database())")
	if after != "" {
		_, err := migration.Exec(after)
		w.ok(err)
	}
	w.ok(migration.Commit())
	w.selects(fmt.Sprint(2+len(pairs)), "SELECT next_offset FROM kolk_sink_offsets")
}

func upsertDuringAlter(parameters string) func(*world) {
	return func(w *world) {
		w.table(productsTable)
		w.startProducts(w.url + parameters)
		w.migrateWhileSinkWaits(widenProducts, "", "old", "new"+exactProduct)
		w.hasProducts(exactRow)
	}
}

// A sink that held a weaker lock while it waited would deadlock with the migration.
func upsertDuringIndexAndAlter(w *world) {
	w.table(productsTable)
	app := w.startProducts(w.url)
	w.migrateWhileSinkWaits("CREATE INDEX ON products (price)", widenProducts, "old", "new"+exactProduct)
	w.hasProducts(exactRow)
	w.measures(app, "kolk_sink_retries_total", "0")
}

// Such a user may not lock the table.
func upsertAfterAlterWithColumnGrants(w *world) {
	w.table(productsTable)
	w.exec("CREATE TABLE kolk_sink_offsets (sink text, topic text, topic_partition int, topic_id text, next_offset bigint)")
	user := w.query("SELECT current_schema()", "")
	for _, statement := range []string{"CREATE USER @ PASSWORD 'secret'", "GRANT USAGE ON SCHEMA @ TO @",
		"GRANT ALL ON kolk_sink_offsets TO @", "GRANT ALL (k, price, weight, sold) ON products TO @"} {
		w.exec(strings.ReplaceAll(statement, "@", user))
	}
	as := must(url.Parse(w.url))
	as.User = url.UserPassword(user, "secret")
	app := w.startProducts(as.String())
	w.sendAndAwait("a" + roundProduct)
	w.exec(widenProducts)
	w.sendAndAwait("a" + exactProduct)
	w.hasProducts(exactRow)
	w.measures(app, "kolk_sink_retries_total", "0")
}

// The delete must not round its key to the old type, and the duration must take its new form.
func upsertAfterAlterOfKey(w *world) {
	w.table("waits (k int PRIMARY KEY, value bigint)")
	db := w.open(w.url)
	db.SetMaxOpenConns(1)
	type key struct{ K float64 }
	waits := topology.NewTopic(w.out, serde.JSON[key](), serde.JSON[time.Duration]())
	w.attach(sqlsink.UpsertWith(db, waits, sqlsink.UpsertConfig{Table: "waits", Key: []string{"k"}}))
	w.sendAndAwait(`{"K": 1}=0`, `{"K": 2}`)
	w.exec("ALTER TABLE waits ALTER k TYPE numeric, ALTER value TYPE interval USING '0'")
	w.sendAndAwait(`{"K": 1.5}`, `{"K": 2.5}=90000000000`)
	if got, want := w.query("SELECT k, value FROM waits ORDER BY k", "="), "1=00:00:00 2.5=00:01:30"; got != want {
		w.Errorf("the table has %s, want %s", got, want)
	}
}

// The type stays the same, and only its precision changes.
func upsertAfterAlterOfPrecision(w *world) {
	w.table("prices (k varchar(20) PRIMARY KEY, value decimal(9, 0))")
	w.send(0, "a=4", "b=19.99")
	app := w.attach(sqlsink.UpsertWith(w.db, topology.JSONTopic[float64](w.out),
		sqlsink.UpsertConfig{Table: "prices", Key: []string{"k"}}))
	w.notice(app, `offset 1 cannot be written, and later ones wait: column "value"`)
	w.selects("a 4", "SELECT * FROM prices")
	w.exec("ALTER TABLE prices " + map[string]string{"pgx": "ALTER value TYPE", "mysql": "MODIFY value"}[w.driver] +
		" decimal(9, 2)")
	w.selects("a 4.00 b 19.99", "SELECT * FROM prices ORDER BY k")
	w.recovers(app)
}

// caseless returns a type of text that ignores the case of letters. That is the default of MariaDB.
func (w *world) caseless() string {
	if w.driver == "pgx" {
		w.exec("CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)")
	}
	return "varchar(100) " + map[string]string{"pgx": "COLLATE caseless", "sqlite3": "COLLATE NOCASE"}[w.driver]
}

// The twins are in one batch, and would be in one statement.
func upsertOfCollatedKeys(w *world) {
	w.table("totals (k " + w.caseless() + " PRIMARY KEY, value int)")
	w.sendMany("z=0", "gone=1", "gone", "Ann=1", "Ann=2", "ann", "aB3x=250", "Ab3X=70", "aB3x", "Ab3X=80")
	app, _ := w.startUpsert(w.db, "totals")
	skip := w.notice(app, "offset 7 cannot be written, and later ones wait: its key would take the row of another key")
	w.selects("z 0 Ann 2 aB3x 250", "SELECT * FROM totals ORDER BY value")
	w.exec(skip)
	w.selects("z 0 Ann 2 Ab3X 80", "SELECT * FROM totals ORDER BY value")
}

// The form of a duration depends on its column. In a text column, the old form would be no error.
func upsertDuringAlterInMariaDB(w *world) {
	w.table("waits (k varchar(20) PRIMARY KEY, value time)")
	w.attach(sqlsink.UpsertWith(w.db, topology.JSONTopic[time.Duration](w.out),
		sqlsink.UpsertConfig{Table: "waits", Key: []string{"k"}, Timeout: time.Minute}))
	w.sendAndAwait("absent") // see migrateWhileSinkWaits
	migration := must(w.db.Conn(w.Context()))
	defer migration.Close()
	must(migration.ExecContext(w.Context(), "LOCK TABLES waits WRITE"))
	w.send(0, "a=90000000000")
	w.selects("1", "SELECT count(*) FROM information_schema.processlist WHERE db = database() AND state LIKE 'Waiting for%'")
	must(migration.ExecContext(w.Context(), "ALTER TABLE waits MODIFY value text"))
	must(migration.ExecContext(w.Context(), "UNLOCK TABLES"))
	w.selects("1", "SELECT count(*) FROM waits")
	if got := w.query("SELECT value FROM waits", ""); got != "90000000000" {
		w.Errorf("the table has %s, want 90000000000", got)
	}
}

// costlyQueries counts the queries for triggers, and for the names of types.
type costlyQueries struct{ atomic.Int64 }

func (c *costlyQueries) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func (c *costlyQueries) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	if strings.Contains(q.SQL, "pg_trigger") || strings.Contains(q.SQL, "format_type") {
		c.Add(1)
	}
	return ctx
}

func smallTransactionsSendNoCostlyQueries(w *world) {
	w.table("waits (k text PRIMARY KEY, value interval)")
	c, queries := must(pgx.ParseConfig(w.url)), new(costlyQueries)
	c.Tracer = queries
	db := stdlib.OpenDB(*c)
	w.Cleanup(func() { db.Close() })
	w.attach(sqlsink.Upsert(db, topology.JSONTopic[time.Duration](w.out), "waits", "k"))
	for range 10 {
		w.sendAndAwait("a=1", "b=2")
	}
	if n := queries.Load(); n != 1 {
		w.Errorf("10 transactions of two records have sent %d costly queries, want one for the names of the types", n)
	}
}
