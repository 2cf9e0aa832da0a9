//go:build unix

package sqlsink

import (
	"database/sql"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// inEachMode runs a case with each way in which pgx sends arguments. A pooler allows only its own.
func inEachMode(run func(w *world, table string, db *sql.DB)) func(*world) {
	return func(w *world) {
		run(w, "usual", w.db)
		if w.database.name != "PostgreSQL" {
			return
		}
		for _, mode := range []string{"exec", "simple_protocol"} {
			run(w, mode, w.open(w.url+"&default_query_exec_mode="+mode))
		}
	}
}

type timed struct {
	Took, Back, Opens, Nanos time.Duration
	Maybe                    sql.Null[time.Duration]
	Paid, Due, Doc           *timestamppb.Timestamp
}

const timedRecord = `a={"Took": 90000000000, "Back": -360000500000000, "Opens": 34200000000000, "Nanos": 5,
	"Maybe": {"V": 1000000000, "Valid": true},
	"Paid": {"seconds": 1772355600}, "Due": {"seconds": 1772355600}, "Doc": {"seconds": 7}}`

func upsertOfTimes(w *world, table string, db *sql.DB) {
	w.send(0, timedRecord)
	types, want := "took interval, back interval, opens time, maybe timetz", "00:01:30 -100:00:00.5 09:30:00 00:00:01+00"
	paid, due := w.utc("09:00:00"), "'2026-03-01'"
	switch w.driver {
	case "mysql":
		types, want = "took time, back time(1), opens time, maybe time", "00:01:30 -100:00:00.5 09:30:00 00:00:01"
	case "sqlite3": // as 0.5.0 wrote them
		types, want = "took interval, back time, opens time, maybe time", "90000000000 -360000500000000 34200000000000 1000000000"
		paid, due = `'{"seconds":1772355600,"nanos":0}'`, `'{"seconds":1772355600,"nanos":0}'`
	}
	w.table(table + " (id varchar(20) PRIMARY KEY, " + types + ", nanos bigint, paid timestamptz, due date, doc text)")
	_, stop := w.startSinks(must(sqlsink.UpsertWith(db, topology.JSONTopic[timed](w.out),
		sqlsink.UpsertConfig{Table: table, Key: []string{"id"}})))
	defer stop()
	w.selects(want+` 5 {"seconds":7,"nanos":0}`,
		"SELECT took, back, opens, maybe, nanos, doc FROM "+table+" WHERE paid = "+paid+" AND due = "+due)
}

func upsertOfArrays(w *world, table string, db *sql.DB) {
	type row struct {
		Tags, Moods, Unset, Doc []string
		Notes                   []*string
		Grid                    [][]int
		Waits                   []time.Duration
		Times                   []time.Time
		Photos                  [][]byte
		Lines                   []total
		Mixed                   []any
	}
	w.exec("CREATE TYPE " + table + "_mood AS ENUM ('good')")
	w.exec("CREATE DOMAIN " + table + "_tags AS text[]")
	w.table(table + " (id text PRIMARY KEY, tags " + table + "_tags, moods " + table + "_mood[], unset text[], doc jsonb, " +
		"notes varchar(9)[], grid int[][], waits interval[], times timestamptz[], photos bytea[], lines jsonb[], mixed text[])")
	w.send(0, `a={"Tags": ["a", "b c", "", "NULL", "{\"\\,'}"], "Moods": ["good"], "Doc": ["a"], "Notes": [null, "x"],
		"Grid": [[1, 2], [3, 4]], "Waits": [90000000000], "Times": ["2026-03-01T10:00:00+01:00"], "Photos": ["aGk="],
		"Lines": [{"Cents": 3}], "Mixed": ["a", 1000000000000000000000, true, null]}`)
	_, stop := w.startSinks(must(sqlsink.Upsert(db, topology.JSONTopic[row](w.out), table, "id")))
	defer stop()
	w.selects(`{a,"b c","","NULL","{\"\\,'}"} {good} {} ["a"] {NULL,x} {{1,2},{3,4}} {00:01:30} `+
		`{"2026-03-01 09:00:00+00"} hi 3 {a,1000000000000000000000,true,NULL}`,
		"SELECT tags::text, moods::text, unset::text, doc::text, notes::text, grid::text, waits::text, times::text, "+
			"photos[1], lines[1]->>'Cents', mixed::text FROM "+table)
}

func upsertOfArrayOfDomain(w *world) {
	w.exec("CREATE DOMAIN span AS interval")
	w.exec("CREATE DOMAIN wait AS span")
	w.table("jobs (k text PRIMARY KEY, value wait[])")
	w.send(0, "a=[90000000000]")
	w.attach(sqlsink.Upsert(w.db, topology.JSONTopic[[]time.Duration](w.out), "jobs", "k"))
	w.selects("1", "SELECT count(*) FROM jobs")
	if got := w.query("SELECT value::text FROM jobs", ""); got != "{00:01:30}" {
		w.Errorf("the table has %s, want {00:01:30}", got)
	}
}

// The trigger counts the locks on the other partition, after the sink has asked for the types.
func upsertLocksOnlyItsPartition(w *world) {
	w.table("jobs (k text PRIMARY KEY, value interval[]) PARTITION BY LIST (k)")
	w.table("used PARTITION OF jobs FOR VALUES IN ('a')")
	w.table("other PARTITION OF jobs DEFAULT")
	w.trigger("used", "BEFORE", "INSERT INTO copies (k, v) SELECT new.k, count(*) FROM pg_locks "+
		"WHERE relation = 'other'::regclass AND pid = pg_backend_pid()")
	w.send(0, "a=[1]")
	w.attach(sqlsink.Upsert(w.db, topology.JSONTopic[[]time.Duration](w.out), "jobs", "k"))
	w.selects("1", "SELECT count(*) FROM copies")
	if got := w.query("SELECT v FROM copies", ""); got != "0" {
		w.Errorf("the sink has %s locks on the other partition", got)
	}
}
