//go:build unix

package sqlsink

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// startUpsert writes the topic to the columns k and value of a table.
func (w *world) startUpsert(db *sql.DB, table string) (app *kolk.App, stop func()) {
	return w.startSinks(must(sqlsink.UpsertWith(db, topic(w.out), sqlsink.UpsertConfig{Table: table, Key: []string{"k"}})))
}

// differentKeys returns the pairs k0=0, k1=1 and so on.
func differentKeys(n int) (pairs []string) {
	for i := range n {
		pairs = append(pairs, fmt.Sprint("k", i, "=", i))
	}
	return pairs
}

// sendMany adds tombstones that delete nothing, because PostgreSQL gets the records of a small
// transaction one by one in any case.
func (w *world) sendMany(pairs ...string) {
	w.send(0, append(pairs, slices.Repeat([]string{"0"}, 16)...)...)
}

// trigger runs the statements of PL/pgSQL or MariaDB for each row of the table.
func (w *world) trigger(table, when, statements string) {
	w.Helper()
	for _, event := range []string{"INSERT", "UPDATE"} {
		name, body := table+"_"+event, "BEGIN "+statements+"; END"
		if w.driver == "pgx" {
			w.exec("CREATE FUNCTION " + name + "() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN " + statements +
				"; RETURN new; END$$")
			body = "EXECUTE FUNCTION " + name + "()"
		}
		w.exec("CREATE TRIGGER " + name + " " + when + " " + event + " ON " + table + " FOR EACH ROW " + body)
	}
}

// The time of a statement tells which rows it has written.
func upsertOfManyRows(w *world, table string, db *sql.DB) {
	now := map[string]string{"pgx": "timestamptz DEFAULT statement_timestamp()", "mysql": "datetime(6) DEFAULT now(6)"}
	w.table(table + " (n serial UNIQUE, k varchar(20) PRIMARY KEY, value int, at " + now[w.driver] + ")")
	w.trigger(table, "BEFORE", "INSERT INTO copies (k) VALUES (new.k)") // it must not slow the sink
	if table == "usual" {                                               // the first mode
		cl := kafka.Shared(w).Client(w, kgo.TransactionalID(w.name))
		for _, pairs := range [][]string{differentKeys(300), {"k1", "k1=-1", "k2=-2", "k2=-3", "k3=-4", "k3"}} {
			w.ok(cl.BeginTransaction())
			w.ok(cl.ProduceSync(w.Context(), w.records(0, pairs...)...).FirstErr())
			w.ok(cl.EndTransaction(w.Context(), kgo.TryCommit))
		}
	}
	app, stop := w.startUpsert(db, table)
	defer stop()
	w.measures(app, "kolk_sink_rows_total", "306")
	w.selects("k0 0 k2 -3 k4 4 k299 299 k1 -1", "SELECT k, value FROM "+table+" WHERE value < 5 OR value > 298 ORDER BY n")
	w.selects("299 few", "SELECT count(*), CASE WHEN count(DISTINCT at) < 30 THEN 'few' ELSE 'many' END FROM "+table)
}

func upsertWithRowTriggers(w *world) {
	w.sendMany("a=1", "b=2", "c=3", "a=4", "b=5", "a=6", "c", "c=7", "d=8")
	for when, want := range map[string]string{
		"BEFORE": "a=1 b=2 c=3 a=4 a=4 b=5 b=5 a=6 a=6 c=7 d=8", // an update begins as an insert
		"AFTER":  "a=1 b=2 c=3 a=4 b=5 a=6 c=7 d=8",
	} {
		table := "t_" + strings.ToLower(when)
		w.table(table + " (k varchar(20) PRIMARY KEY, value text)")
		w.trigger(table, when, "INSERT INTO copies (k, v) VALUES (new.k, new.value)")
		_, stop := w.startUpsert(w.db, table)
		w.hasRows(want)
		stop()
		w.exec("DELETE FROM copies")
	}
}

// The trigger is on a partition of the table.
func afterTriggerSeesNoLaterRow(w *world) {
	w.table("parent (k text PRIMARY KEY, value text) PARTITION BY HASH (k)")
	w.table("part PARTITION OF parent FOR VALUES WITH (MODULUS 1, REMAINDER 0)")
	w.trigger("part", "AFTER", "INSERT INTO copies (k, v) SELECT new.k, count(*) FROM parent")
	w.sendMany("a=", "b=", "c=", "d=")
	w.startUpsert(w.db, "parent")
	w.hasRows("a=1 b=2 c=3 d=4")
}

// A STABLE function sees the table as it was when its statement began.
func stableFunctionSeesEarlierRows(w *world) {
	w.sendMany("a=", "b=", "c=", "d=")
	for table, statements := range map[string][]string{
		"by_default": {"ALTER TABLE @ ALTER pos SET DEFAULT @_next()"},
		"by_wrapper": {"CREATE FUNCTION @_wrap() RETURNS int LANGUAGE sql AS 'SELECT @_next()'",
			"ALTER TABLE @ ALTER pos SET DEFAULT @_wrap()"},
		"by_domain": {"CREATE DOMAIN @_pos AS int DEFAULT @_next()", "ALTER TABLE @ ALTER pos TYPE @_pos"},
		"by_trigger": {"CREATE FUNCTION @_set() RETURNS trigger STABLE LANGUAGE plpgsql AS " +
			"'BEGIN new.pos = @_next(); RETURN new; END'",
			"CREATE TRIGGER pos BEFORE INSERT ON @ FOR EACH ROW EXECUTE FUNCTION @_set()"},
	} {
		w.table(table + " (k text PRIMARY KEY, value text, pos int)")
		const next = "CREATE FUNCTION @_next() RETURNS int STABLE LANGUAGE sql AS 'SELECT coalesce(max(pos), 0) + 1 FROM @'"
		for _, statement := range append([]string{next}, statements...) {
			w.exec(strings.ReplaceAll(statement, "@", table))
		}
		_, stop := w.startUpsert(w.db, table)
		w.selects("4", "SELECT count(*) FROM "+table)
		stop()
		if got := w.query("SELECT pos FROM "+table+" ORDER BY k", ""); got != "1 2 3 4" {
			w.Errorf("%s has the positions %s, want 1 2 3 4", table, got)
		}
	}
}

func upsertOfChildBeforeParent(w *world) {
	w.table("tree (k text PRIMARY KEY, value text REFERENCES tree)")
	w.sendMany("a=a", "b=c", "c=a", "d=a")
	app, _ := w.startUpsert(w.db, "tree")
	w.notice(app, "offset 1 cannot be written")
}

func upsertOfKeysThatOnlyTheDatabaseFindsEqual(w *world) {
	w.table("prices (k decimal(9, 1) PRIMARY KEY, value text)")
	w.sendMany("2=a", "1=b", "1.0=c", "3=d", "1.00=e", "4=f")
	app, _ := w.startUpsert(w.db, "prices")
	w.selects("e a d f", "SELECT value FROM prices ORDER BY k")
	w.measures(app, "kolk_sink_retries_total", "0")
}

func upsertOfBadRowAmongMany(w *world) {
	w.table("good (k varchar(20) PRIMARY KEY, value varchar(3))")
	pairs := differentKeys(200)
	pairs[77], pairs[150] = "k77=too long", "k150=too long"
	w.send(0, pairs...)
	app, _ := w.startUpsert(w.db, "good")
	for _, c := range [][2]string{{"77", "77"}, {"150", "149"}} {
		skip := w.notice(app, "offset "+c[0]+" cannot be written")
		w.selects(c[1], "SELECT count(*) FROM good")
		w.exec(skip)
	}
	w.selects("198", "SELECT count(*) FROM good")
}

// Among many rows, MariaDB would take the NULL without a strict sql_mode, or after a row of MyISAM.
func upsertOfNullAmongMany(engine, parameters string) func(*world) {
	return func(w *world) {
		w.exec("CREATE TABLE counts (k varchar(20) PRIMARY KEY, n int NOT NULL) ENGINE = " + engine)
		w.send(0, `a={"N": 1}`, `b={"N": 2}`, `c={}`, `d={"N": 4}`, `e={"N": 5}`)
		counts := topology.NewTopic(w.out, serde.String(), serde.JSON[struct{ N *int }]())
		app := w.attach(sqlsink.Upsert(w.open(w.url+parameters), counts, "counts", "k"))
		w.notice(app, "offset 2 cannot be written")
		w.selects("a b", "SELECT k FROM counts ORDER BY k")
	}
}

// Once a statement has changed a table of MyISAM, STRICT_TRANS_TABLES only warns of a long value.
// The trigger spares the first record, so that the sink finds no such table.
func upsertOfLongValueAfterMyISAM(w *world) {
	w.table("short (k varchar(20) PRIMARY KEY, value varchar(3))")
	w.exec("CREATE TABLE audit (k text) ENGINE = MyISAM")
	w.trigger("short", "AFTER", "IF new.k = 'b' THEN INSERT INTO audit VALUES (new.k); END IF")
	w.send(0, "a=1", "b=2", "c=too long")
	app, _ := w.startUpsert(w.db, "short")
	w.await("a=1 b=2", func() string {
		rows := w.query("SELECT k, value FROM short ORDER BY k", "=")
		if strings.Contains(rows, "c=") {
			w.Fatalf("the table has %s", rows)
		}
		return rows
	})
	w.notice(app, "offset 2 cannot be written")
}

// A column is missing, so the query for the types fails, which ends the transaction.
func upsertReportsFailedTypeQuery(w *world) {
	w.config.Logger = slog.New(slog.NewTextHandler(&w.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	w.table("jobs (k text PRIMARY KEY)")
	w.send(0, `a={}`, `b={"Took": 1}`)
	w.attach(sqlsink.Upsert(w.db, topology.JSONTopic[struct{ Took *time.Duration }](w.out), "jobs", "k"))
	w.logs("a SQL sink begins again")
	if !w.log.has("read the type of column") || w.log.has("25P02") {
		w.Error("the first error does not name the query that has failed")
	}
}

// buffered returns the same bytes from each call of Value.
type buffered string

var buffer [8]byte

func (b buffered) Value() (driver.Value, error) { return append(buffer[:0], b...), nil }

func upsertOfValuerWithBuffer(w *world) {
	w.table("names (k varchar(20) PRIMARY KEY, value " + map[string]string{"pgx": "bytea", "mysql": "blob"}[w.driver] + ")")
	w.sendMany(`a="ann"`, `b="bob"`, `c="cyd"`, `d="dan"`)
	w.attach(sqlsink.Upsert(w.db, topology.JSONTopic[buffered](w.out), "names", "k"))
	w.selects("4", "SELECT count(*) FROM names")
	if got, want := w.query("SELECT value FROM names ORDER BY k", ""), "ann bob cyd dan"; got != want {
		w.Errorf("the table has %s, want %s", got, want)
	}
}
