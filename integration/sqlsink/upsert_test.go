//go:build unix

package sqlsink

import (
	"fmt"
	"strings"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// spell gives a statement of PostgreSQL the quotes and types of the database.
func (w *world) spell(statement string) string {
	if w.driver == "pgx" {
		return statement
	}
	return strings.NewReplacer(`""`, `"`, `"`, "`", "`", "``", "timestamptz", "datetime(3)", "bytea", "blob").
		Replace(statement)
}

func (w *world) table(definition string) {
	w.Helper()
	w.exec("CREATE TABLE " + w.spell(definition) + w.options)
}

func (w *world) attach(sink *sqlsink.Sink, err error) *kolk.App {
	w.Helper()
	w.ok(err)
	app := copier(w.config, w.name+".in", w.name+".other")
	sink.Attach(app)
	w.background(app.Run)
	return app
}

// utc is the literal of a time on 1 March 2026.
func (w *world) utc(clock string) string {
	if w.driver != "mysql" {
		clock += "+00:00"
	}
	return "'2026-03-01 " + clock + "'"
}

type total struct{ Orders, Cents int64 }

func upsertOfEveryKind(w *world) {
	type wide struct {
		total
		Select bool
		Odd    float64 "db:\"A\\\"b`c'; ? $1 --\""
		Note   *string `json:"remark"`
		PaidAt time.Time
		Lines  []total
		Photo  []byte
		Count  uint64
		Left   int `db:"-"`
	}
	const table, odd = "\"It's \"\"a`table\"", "\"A\"\"b`c'; ? $1 --\""
	w.table(table + ` ("order" varchar(20) PRIMARY KEY, orders int, cents bigint, "select" boolean, ` + odd +
		` float8, remark text, paid_at timestamptz, "lines" json, photo bytea, count bigint, own int DEFAULT 9)`)
	schema := w.query("SELECT "+map[string]string{"pgx": "current_schema", "mysql": "database()",
		"sqlite3": "'main'"}[w.driver], "")
	const paid = `={"PaidAt": "2026-03-01T19:00:00.25+01:00", `
	w.send(0, "a"+paid+`"remark": "old"}`, "b"+paid+`"Cents": 1}`, "c'"+paid+`"remark": "it's; --", "Photo": "eA=="}`,
		"b", "unknown", "a"+paid+`"Orders": 2, "Cents": 9007199254740993, "Select": true, "Odd": 1.5,
			"Lines": [{"Cents": 3}], "Photo": "aGk=", "Count": 4}`)
	app := w.attach(sqlsink.Upsert(w.db, topology.JSONTopic[wide](w.out), schema+".It's \"a`table", "order"))
	w.selects(`a 2 9007199254740993 yes 1.5 null [{"Orders":0,"Cents":3}] hi 4 9 c' 0 0 no 0 it's; -- [] x 0 9`,
		w.spell(`SELECT "order", orders, cents, CASE WHEN "select" THEN 'yes' ELSE 'no' END, `+odd+
			`, coalesce(remark, 'null'), "lines", photo, count, own FROM `+table+
			" WHERE paid_at = "+w.utc("18:00:00.25")+" ORDER BY 1"))
	w.isQuiet(app, "sink")
}

func upsertOfWindows(w *world) {
	w.table("excluded (shop varchar(20), window_start timestamptz, value int, PRIMARY KEY (window_start, shop))")
	counts := topology.NewTopic(w.out, window.KeySerde(serde.String(), window.Tumbling(time.Hour)), serde.Int64())
	for i, hour := range []int{10, 11, 12, 11, 12} {
		start := time.Date(2026, 3, 1, hour, 0, 0, 0, time.UTC)
		r := must(counts.Record(window.Of("a", start, start.Add(time.Hour)), int64(i)))
		if i == 4 {
			r.Value = nil
		}
		w.ok(w.client.ProduceSync(w.Context(), r).FirstErr())
	}
	w.attach(sqlsink.Upsert(w.db, counts, "excluded", "shop", "window_start"))
	w.selects("a 0 a 3", "SELECT shop, value FROM excluded ORDER BY window_start")
	w.selects("3", "SELECT value FROM excluded WHERE window_start = "+w.utc("11:00:00"))
}

func upsertOfKeysAlone(w *world) {
	w.table("pairs (orders int, cents int, UNIQUE (orders, cents))")
	w.send(0, `a={"Orders": 1}`, `b={"Orders": 1}`, "a", `a={"Orders": 1, "Cents": 2}`)
	app := w.attach(sqlsink.Upsert(w.db, topology.JSONTopic[total](w.out), "pairs", "orders", "cents"))
	w.exec(w.notice(app, "offset 2 cannot be written, and later ones wait: it is a tombstone"))
	w.selects("1 0 1 2", "SELECT * FROM pairs ORDER BY cents")
}

// startTotals runs the first program of docs/sql-sink.md on its records.
func (w *world) startTotals() *kolk.App {
	w.send(0, `ann={"Orders": 1, "Cents": 250}`, `bo={"Orders": 1, "Cents": 70}`, `ann={"Orders": 2, "Cents": 400}`)
	return w.attach(sqlsink.UpsertWith(w.db, topology.JSONTopic[total](w.out),
		sqlsink.UpsertConfig{Table: "totals", Key: []string{"customer"}}))
}

func upsertWithoutUniqueKey(w *world) {
	w.table("totals (customer varchar(100), orders bigint, cents bigint, UNIQUE (customer, cents))")
	app := w.startTotals()
	if n := w.awaitNotice(app, "sink totals: database"); !strings.Contains(n.Remedy, "unique key of exactly (customer)") {
		w.Errorf("the notice is %q", n)
	}
	w.selects("0", "SELECT count(*) FROM totals")
	w.exec("CREATE UNIQUE INDEX one ON totals (customer)")
	w.selects("ann 2 400 bo 1 70", "SELECT * FROM totals ORDER BY 1")
	w.recovers(app)
}

// No record may change the row of another customer.
func upsertWithSecondKey(w *world) {
	w.table("totals (n serial UNIQUE, customer varchar(100) UNIQUE, orders bigint, cents bigint)")
	keys, words, drop := []string{"orders"}, "offset 1 cannot be written", "DROP INDEX %s"
	if w.driver == "mysql" {
		keys, drop = append(keys, "customer(1)"), drop+" ON totals"
	}
	for i, key := range keys {
		w.exec(fmt.Sprintf("CREATE UNIQUE INDEX other%d ON totals (%s)", i, key))
	}
	app := w.startTotals()
	for i := range keys {
		name := fmt.Sprint("other", i)
		if w.driver == "mysql" {
			words = "the unique key " + name
		}
		w.notice(app, words)
		w.exec(fmt.Sprintf(drop, name))
	}
	w.selects("ann 2 400 bo 1 70", "SELECT customer, orders, cents FROM totals ORDER BY 1")
}
