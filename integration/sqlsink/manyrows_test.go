//go:build unix

package sqlsink

import (
	"database/sql"
	"fmt"
	"strings"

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
	if table == "usual" { // the first mode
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
	w.send(0, "a=1", "b=2", "c=3", "a=4", "b=5", "a=6", "c", "c=7", "d=8")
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
	w.send(0, "a=", "b=", "c=", "d=")
	w.startUpsert(w.db, "parent")
	w.hasRows("a=1 b=2 c=3 d=4")
}

func upsertOfChildBeforeParent(w *world) {
	w.table("tree (k text PRIMARY KEY, value text REFERENCES tree)")
	w.send(0, "a=a", "b=c", "c=a", "d=a")
	app, _ := w.startUpsert(w.db, "tree")
	w.notice(app, "offset 1 cannot be written")
}

func upsertOfKeysThatOnlyTheDatabaseFindsEqual(w *world) {
	w.table("prices (k decimal(9, 1) PRIMARY KEY, value text)")
	w.send(0, "2=a", "1=b", "1.0=c", "3=d", "1.00=e", "4=f")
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
