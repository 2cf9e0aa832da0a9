//go:build unix && sink

package sqlsink

import (
	"github.com/go-sql-driver/mysql"

	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// upsertDays checks that only the column doc of the table bills gets JSON.
func (w *world) upsertDays(url string) {
	w.Helper()
	w.send(0, `a={"Due": "2026-03-01", "Doc": "2026-03-02"}`)
	w.attach(sqlsink.Upsert(w.open(url), topology.JSONTopic[struct{ Due, Doc day }](w.out), "bills", "id"))
	w.selects(`2026-03-01 "2026-03-02"`, "SELECT due, doc FROM bills")
}

func upsertOfCheckedJSON(w *world) {
	w.table("bills (id varchar(20) PRIMARY KEY, due text, doc text CHECK (JSON_VALID( doc )))")
	w.upsertDays(w.url)
}

// MariaDB refuses SHOW CREATE TABLE to such a user.
func upsertWithColumnGrants(w *world) {
	w.table("bills (id varchar(20) PRIMARY KEY, due text, doc json)")
	w.exec(oldOffsets + w.options)
	c := must(mysql.ParseDSN(w.url))
	c.User = c.DBName
	user := c.User + "@'127.0.0.1'"
	w.exec("CREATE USER " + user + " IDENTIFIED BY '" + c.Passwd + "'")
	w.exec("GRANT ALL ON kolk_sink_offsets TO " + user)
	w.exec("GRANT SELECT (id, due, doc), INSERT (id, due, doc), UPDATE (id, due, doc) ON bills TO " + user)
	w.upsertDays(c.FormatDSN())
}
