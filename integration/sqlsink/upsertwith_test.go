//go:build unix

package sqlsink

import (
	"context"
	"strings"
	"time"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

type order struct {
	ID    string
	Cents int64
}

const ordersTable = "orders (id varchar(20) PRIMARY KEY, cents bigint)"

func (w *world) ordersSink(name string) *sqlsink.Sink {
	return must(sqlsink.UpsertWith(w.db, topology.JSONTopic[order](w.out),
		sqlsink.UpsertConfig{Table: "orders", Key: []string{"id"}, Name: name}))
}

func (w *world) startSinks(sinks ...*sqlsink.Sink) (app *kolk.App, stop func()) {
	app = copier(w.config, w.name+".in", w.name+".other")
	for _, sink := range sinks {
		sink.Attach(app)
	}
	return app, w.background(app.Run)
}

func upsertByKey(w *world) {
	w.table(ordersTable)
	w.send(0, `a={"ID": "a", "Cents": 1}`, "a", `b={"Cents": 2}`, `c={"Cents": 3}`)
	app, _ := w.startSinks(w.ordersSink(""))
	w.selects("b 2 c 3", "SELECT * FROM orders ORDER BY 1")

	// A table that tombstones have emptied is no new table.
	w.send(0, "b", "c")
	w.selects("0", "SELECT count(*) FROM orders")
	w.send(0, `d={"Cents": 4}`)
	w.selects("d 4", "SELECT * FROM orders")
	w.isQuiet(app, "emptied")
	w.isQuiet(app, "tombstones")
}

func upsertThatMergesKeys(w *world) {
	w.table(ordersTable)
	w.send(0, `a={"Cents": 1}`, `a={"Cents": 2}`, `b={"Cents": 3}`)
	app := w.attach(sqlsink.Upsert(w.db, topology.JSONTopic[order](w.out), "orders", "id"))
	w.notice(app, `tombstones: key column "id" comes from the value`)
	w.notice(app, "merged keys: the records at offsets 1 and 2")
	w.selects("3", "SELECT cents FROM orders")
}

func upsertOfErasedWindow(w *world) {
	w.table("hourly (shop varchar(20), window_start timestamptz, value int, PRIMARY KEY (shop, window_start))")
	counts := topology.NewTopic(w.out, window.JSONKeySerde[string](), serde.Int64())
	start := time.Date(2026, 3, 1, 10, 0, 0, 0, time.UTC)
	for i, shop := range []string{"a", "a", "b"} {
		r := must(counts.Record(window.Of(shop, start, start.Add(time.Hour)), int64(i)))
		if i == 1 {
			r.Value = nil
		}
		w.ok(w.client.ProduceSync(w.Context(), r).FirstErr())
	}
	key := []string{"shop", "window_start"}
	app, stop := w.startSinks(must(sqlsink.Upsert(w.db, counts, "hourly", key...)))
	w.notice(app, "tombstones: the keys may be sessions")
	w.notice(app, "use sqlsink.UpsertWith with NoSessions")
	stop()
	w.attach(sqlsink.UpsertWith(w.db, counts, sqlsink.UpsertConfig{Table: "hourly", Key: key, NoSessions: true}))
	w.selects("b 2", "SELECT shop, value FROM hourly")
}

type day struct{ text string }

func (d day) MarshalJSON() ([]byte, error) { return []byte(`"` + d.text + `"`), nil }

func (d *day) UnmarshalJSON(b []byte) error {
	d.text = strings.Trim(string(b), `"`)
	return nil
}

func upsertKeepsValues(w *world) {
	type stamp struct{ time.Time }
	type row struct {
		Price    float32
		Due, Doc day
		Paid     stamp
	}
	w.table("bills (id varchar(20) PRIMARY KEY, price float8, due text, doc json, paid timestamptz)")
	w.send(0, `a={"Price": 19.99, "Due": "2026-03-01", "Doc": "2026-03-02", "Paid": "2026-03-01T10:00:00+02:00"}`)
	w.attach(sqlsink.Upsert(w.db, topology.JSONTopic[row](w.out), "bills", "id"))
	w.selects(`19.99 2026-03-01 "2026-03-02"`, "SELECT price, due, doc FROM bills WHERE paid = "+w.utc("08:00:00"))
}

func upsertIntoNewTable(w *world) {
	const emptied, ids = "table orders was found empty", "SELECT id FROM orders ORDER BY 1"
	w.table(ordersTable)
	w.send(0, "a={}")
	_, stop := w.startSinks(w.ordersSink(""))
	w.selects("a", ids)
	stop()
	w.exec("DROP TABLE orders")
	w.table(ordersTable)
	w.send(0, "b={}")
	app, stop := w.startSinks(w.ordersSink(""))
	w.notice(app, emptied)
	w.selects("b", ids)

	// The notice outlives a restart, although the table now has a row.
	stop()
	app, _ = w.startSinks(w.ordersSink(""))
	w.exec(w.notice(app, emptied))
	w.selects("a b", ids)
	w.recovers(app)

	w.exec("DELETE FROM orders")
	w.send(0, "c={}")
	w.notice(app, emptied)
}

func upsertIntoTwoDatabases(w *world) {
	w.table(ordersTable)
	first, firstDB := w.ordersSink(""), w.db
	w.useSchema("b")
	w.table(ordersTable)
	w.send(0, "a={}")
	w.startSinks(first, w.ordersSink("copy"))
	w.selects("a", "SELECT id FROM orders")
	w.db = firstDB
	w.selects("a", "SELECT id FROM orders")
}

func twoStatements(w *world) {
	w.table("audit (k text, v text)")
	w.send(0, "a=1")
	first := w.sink(inserts())
	w.background(func(ctx context.Context) error { return first.Run(ctx, w.config) })
	w.hasRows("a=1")
	c := inserts()
	c.Statement = "INSERT INTO audit VALUES ($1, $2)"
	app, _ := w.start(c)
	w.notice(app, "sink rows: statements: another member")
}

// 0.4.0 wrote such a time as RFC 3339, so tables have text columns for it.
func upsertOfTimeAsText(w *world) {
	type stamp struct{ time.Time }
	w.table("bills (id varchar(20) PRIMARY KEY, paid text, sent varchar(40))")
	w.send(0, `a={"Paid": "2026-03-01T10:00:00.5Z", "Sent": "2026-03-01T10:00:00+02:00"}`)
	w.attach(sqlsink.Upsert(w.db, topology.JSONTopic[struct{ Paid, Sent stamp }](w.out), "bills", "id"))
	w.selects("2026-03-01T10:00:00.5Z 2026-03-01T08:00:00Z", "SELECT paid, sent FROM bills")
}

func upsertOfTimeAsDate(w *world) {
	type stamp struct{ time.Time }
	w.table("bills (id varchar(20) PRIMARY KEY, due date)")
	w.send(0, `a={"Due": "2026-03-01T00:00:00+02:00"}`)
	w.attach(sqlsink.Upsert(w.db, topology.JSONTopic[struct{ Due stamp }](w.out), "bills", "id"))
	w.selects("2026-03-01", "SELECT CAST(due AS char(10)) FROM bills")
}
