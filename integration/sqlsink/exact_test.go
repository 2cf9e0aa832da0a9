//go:build unix && sink

package sqlsink

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// trial is a table t, and what it must hold once the sink has written all records or waits.
type trial struct {
	address string   // ends that of the sink
	columns string   // of t
	before  []string // statements
	cells   string   // empty means k, value
	want    string
	waits   string // words of the notice; empty if the sink must write all records
}

// run starts a sink, which gets so many records.
func (c trial) run(w *world, records int, newSink func(*sql.DB) (*sqlsink.Sink, error)) {
	w.Helper()
	w.table("t (" + strings.Replace(c.columns, "CASELESS", w.caseless(), 1) + ")")
	for _, statement := range c.before {
		w.exec(statement)
	}
	sink := must(newSink(w.open(w.url + c.address)))
	w.background(func(ctx context.Context) error { return sink.Run(ctx, w.config) })
	w.await("true", func() string {
		next := w.query("SELECT next_offset FROM kolk_sink_offsets WHERE topic_partition = 0", "")
		return fmt.Sprint(next == fmt.Sprint(records) || w.log.has("remedy="))
	})
	if c.cells == "" {
		c.cells = "k, value"
	}
	if got := w.query("SELECT "+c.cells+" FROM t ORDER BY 1", "="); got != c.want {
		w.Errorf("the table has %q, want %q", got, c.want)
	}
	if isWaiting := w.log.has("remedy="); isWaiting != (c.waits != "") || !w.log.has(c.waits) {
		w.Errorf("the sink waits: %t; want a wait with the words %q", isWaiting, c.waits)
	}
}

// upserts takes records as key=value in JSON, for the columns k and value.
func upserts[K comparable, V any](c trial, pairs ...string) func(*world) {
	return func(w *world) {
		w.send(0, pairs...)
		c.run(w, len(pairs), func(db *sql.DB) (*sqlsink.Sink, error) {
			return sqlsink.UpsertWith(db, topology.NewTopic(w.out, serde.JSON[K](), serde.JSON[V]()),
				sqlsink.UpsertConfig{Table: "t", Key: []string{"k"}})
		})
	}
}

// values writes to the column value, which has a type. The keys are 0, 1 and so on.
func values[V any](column string, c trial, all ...string) func(*world) {
	c.columns = "k int PRIMARY KEY, value " + column
	for i := range all {
		all[i] = fmt.Sprint(i, "=", all[i])
	}
	return upserts[int, V](c, all...)
}

// keys writes to the column k, which has a type.
func keys[K comparable](column string, c trial, pairs ...string) func(*world) {
	c.columns = "k " + column + " PRIMARY KEY, value int"
	return upserts[K, int](c, pairs...)
}

// sessionOfFiveViews sends what a count of sessions does: each view replaces the session.
func sessionOfFiveViews(column string) func(*world) {
	return func(w *world) {
		visits := topology.NewTopic(w.out, window.SessionKeySerde(serde.String()), serde.Int64())
		start := time.Date(2026, 3, 1, 9, 0, 0, 650e6, time.UTC)
		for i, ms := range []time.Duration{0, 100, 10_123, 20_900, 30_369} {
			r := must(visits.Record(window.Of("ann", start, start.Add(ms*time.Millisecond)), int64(i+1)))
			tombstone := *r
			tombstone.Value = nil
			w.ok(w.client.ProduceSync(w.Context(), r).FirstErr())
			if i < 4 {
				w.ok(w.client.ProduceSync(w.Context(), &tombstone).FirstErr())
			}
		}
		c := trial{cells: "value", want: "5", columns: fmt.Sprintf("k varchar(20), window_start %s, window_end %[1]s, "+
			"value bigint, PRIMARY KEY (k, window_start, window_end)", column)}
		c.run(w, 9, func(db *sql.DB) (*sqlsink.Sink, error) {
			return sqlsink.UpsertWith(db, visits,
				sqlsink.UpsertConfig{Table: "t", Key: []string{"k", "window_start", "window_end"}})
		})
	}
}

// dailyWindow has 1 March in a zone, and a date as its key.
func dailyWindow(zoneHours int, c trial) func(*world) {
	return func(w *world) {
		days := topology.NewTopic(w.out, window.JSONKeySerde[string](), serde.Int64())
		start := time.Date(2026, 3, 1, 0, 0, 0, 0, time.FixedZone("", zoneHours*3600))
		w.ok(w.client.ProduceSync(w.Context(), must(days.Record(window.Of("a", start, start.AddDate(0, 0, 1)), 1))).FirstErr())
		c.columns = "k varchar(20), window_start date, value int, PRIMARY KEY (k, window_start)"
		c.cells = "CAST(window_start AS char(10))"
		c.run(w, 1, func(db *sql.DB) (*sqlsink.Sink, error) {
			return sqlsink.UpsertWith(db, days,
				sqlsink.UpsertConfig{Table: "t", Key: []string{"k", "window_start"}, NoSessions: true})
		})
	}
}

func ownStatementWithFloats(w *world) {
	w.send(0, "a=20", "b=19.99")
	c := trial{columns: "k text, value bigint", want: "a=20", waits: "offset 1 cannot be written"}
	c.run(w, 2, func(db *sql.DB) (*sqlsink.Sink, error) {
		return sqlsink.New(db, topology.JSONTopic[float64](w.out), sqlsink.Config[string, float64]{Name: "t",
			Statement: "INSERT INTO t VALUES ($1, $2)",
			Args:      func(r processor.Record[string, float64]) []any { return []any{r.Key, r.Value} }})
	})
}

// mended runs the statement of the notice at which a case ends.
func mended(first func(*world), want string) func(*world) {
	return func(w *world) {
		first(w)
		w.log.mu.Lock()
		_, statement, _ := strings.Cut(string(w.log.text), "run: ")
		w.log.mu.Unlock()
		statement, _, _ = strings.Cut(strings.ReplaceAll(statement, `\"`, "\x00"), `"`)
		w.exec(strings.ReplaceAll(statement, "\x00", `"`))
		w.selects(want, "SELECT value FROM t")
	}
}

type attributes map[string]string

func (a attributes) Value() (driver.Value, error) { return json.Marshal(a) }

type code string

func (c code) Value() (driver.Value, error) { return []byte(c), nil }

// ratio is a/b, so it can be NaN, which JSON cannot.
type ratio [2]float64

func (r ratio) Value() (driver.Value, error) { return r[0] / r[1], nil }

const (
	twin    = "would take the row of another key"
	rounded = "the number would be rounded"
	berlin  = "?loc=Europe%2FBerlin"
	east    = "?time_zone=%27%2B01%3A00%27"
	lax     = "?sql_mode=%27%27"
	nine    = `"2026-03-01T09:00:00Z"`
)

func trialsOfAll() map[string]func(*world) {
	return map[string]func(*world){
		"NaN": values[ratio]("bigint", trial{want: "0=2", waits: "NaN"}, "[4, 2]", "[0, 0]"),
		"twins without values": upserts[string, struct{}](trial{columns: "k CASELESS PRIMARY KEY", cells: "k", want: "a",
			waits: twin}, `"a"={}`, `"a"={}`, `"A"={}`),
		"a number as a key of text": keys[int]("varchar(9)", trial{before: []string{"INSERT INTO t VALUES ('07', 1)"},
			want: "07=1 8=3"}, "7=2", "8=3", "7"),
		"a code as a key of numbers": keys[string]("bigint", trial{want: "7=1", waits: "offset 1"}, `"7"=1`, `"007"=2`),
	}
}

func trialsOfServers(seconds string) map[string]func(*world) {
	const dates = "CAST(value AS char(10))"
	return map[string]func(*world){
		"a session in whole seconds": sessionOfFiveViews(seconds),
		"keys within a second": keys[time.Time](seconds, trial{cells: "value", want: "1", waits: "more digits of a second"},
			nine+"=1", `"2026-03-01T09:00:00.2Z"=2`),
		"keys of nanoseconds": keys[time.Time]("timestamp(6)", trial{cells: "value", want: "1"},
			nine+"=1", `"2026-03-01T09:00:00.123456789Z"=2`, `"2026-03-01T09:00:00.123456789Z"`),
		"a day in Berlin":   dailyWindow(1, trial{waits: "local midnight"}),
		"a day in New York": dailyWindow(-5, trial{want: "2026-03-01"}),
		"midnights": values[time.Time]("date", trial{cells: dates, want: "2026-03-01 2026-03-02"},
			`"2026-03-01T00:00:00+01:00"`, `"2026-03-02T00:00:00-05:00"`),
		"cents":            values[float64]("bigint", trial{want: "0=1999", waits: rounded}, "1999", fmt.Sprint(math.Nextafter(1999, 0))),
		"too large":        values[float64]("bigint", trial{want: "0=1000000000000000000", waits: "offset 1"}, "1e18", "-1e30"),
		"no scale":         values[float64]("decimal(10)", trial{want: "0=20", waits: rounded}, "20", "19.99"),
		"a scale":          values[float64]("decimal(9, 2)", trial{want: "0=0.33"}, "0.3333"),
		"a real":           values[float64]("float4", trial{want: "0=1.5", waits: "out of range"}, "1.5", "1e300"),
		"a key of 32 bits": keys[float32]("float4", trial{want: "1.5=2"}, "19.99=1", "1.5=2", "19.99"),
		"a padded key":     keys[string]("char(2)", trial{cells: "value", want: "1", waits: "spaces"}, `"a"=1`, `"a "=2`),
		"cut spaces":       values[string]("varchar(2)", trial{want: "0=a ", waits: "too long"}, `"a "`, `"ab "`),
		"bytes of JSON":    values[attributes]("text", trial{want: `0={"a":"b"}`}, `{"a":"b"}`),
	}
}

func trialsOfPostgres() map[string]func(*world) {
	hex := trial{address: unprepared, before: []string{`INSERT INTO t VALUES ('\x616e6e', 1)`}, want: `\x616e6e=1`,
		waits: "hexadecimal digits"}
	return map[string]func(*world){
		"bytes in exec mode": values[attributes]("text", trial{address: unprepared, want: `0={"a":"b"}`}, `{"a":"b"}`),
		"JSON in exec mode":  values[attributes]("json", trial{address: unprepared, want: `0={"a":"b"}`}, `{"a":"b"}`),
		"old keys of bytes":  mended(keys[code]("text", hex, `"ann"=2`), "2"),
		"keys of bytes": keys[code]("text", trial{address: unprepared, before: []string{"INSERT INTO t VALUES ('ann', 1)"},
			want: "ann=2"}, `"ann"=2`),
		"citext": keys[string]("text", trial{before: []string{"CREATE EXTENSION citext", "ALTER TABLE t ALTER k TYPE citext"},
			want: "a=2", waits: twin}, `"a"=1`, `"a"=2`, `"A"`, `"A"=3`),
		"the collation of an index": upserts[string, int](trial{columns: "k text, value int",
			before: []string{"CREATE UNIQUE INDEX ON t (k COLLATE caseless)"}, want: "a=1", waits: twin}, `"a"=1`, `"A"=2`),
		"a domain": values[float64]("int", trial{want: "0=2", waits: rounded,
			before: []string{"CREATE DOMAIN whole AS numeric(9)", "ALTER TABLE t ALTER value TYPE whole"}}, "2", "2.5"),
		"floats of an own statement": ownStatementWithFloats,
	}
}

func trialsOfMariaDB() map[string]func(*world) {
	const instants, texts = "unix_timestamp(value)", "CAST(k AS char), value"
	const first, second = `"2026-10-25T00:00:00Z"`, `"2026-10-25T01:00:00Z"` // both are 02:00 in Berlin
	row := func(at string) []string { return []string{"INSERT INTO t VALUES ('2026-03-01 " + at + "', 1)"} }
	return map[string]func(*world){
		"a trailing space": keys[string]("varchar(9) COLLATE utf8mb4_bin", trial{want: "A=2 a=1", waits: twin},
			`"a"=1`, `"A"=2`, `"a "`, `"a "=3`),
		"an accent in latin1": keys[string]("varchar(9) CHARACTER SET latin1", trial{want: "é=3", waits: twin},
			`"ü"=1`, `"ü"`, `"é"=2`, `"é"=3`, `"e"`, `"e"=4`),
		"interpolated twins": keys[string]("varchar(9)", trial{address: "?interpolateParams=true", want: "é=1", waits: twin},
			`"é"=1`, `"ü"=1`, `"ü"`, `"É"`, `"É"=2`),
		"bits after the check": upserts[string, int](trial{columns: "k varchar(9) PRIMARY KEY, value bit(8)",
			cells: "value + 0", want: "7"}, `"a"=1`, `"a"=7`),
		"not strict":       values[string]("varchar(3)", trial{address: lax, want: "0=abc", waits: "too long"}, `"abc"`, `"abcdef"`),
		"an emoji":         values[string]("text CHARACTER SET utf8mb3", trial{address: lax, want: "0=é", waits: "offset 1"}, `"é"`, `"😀"`),
		"an enum":          values[string]("enum('a', 'b')", trial{want: "0=b", waits: "members"}, `"b"`, `"1"`),
		"a session in UTC": sessionOfFiveViews("timestamp"),
		"a session zone":   values[time.Time]("timestamp", trial{address: east, cells: instants, want: "1772355600"}, nine),
		"a driver zone": values[time.Time]("timestamp", trial{address: berlin, cells: instants,
			want: "1792886400 1792890000"}, first, second),
		"a repeated hour": keys[time.Time]("datetime", trial{address: berlin, cells: texts,
			want: "2026-10-25 02:00:00=1 2026-10-25 03:00:00=2", waits: "twice"}, first+"=1", `"2026-10-25T02:00:00Z"=2`, second+"=3"),
		"old keys in a driver zone": keys[time.Time]("datetime", trial{address: berlin, before: row("10:00:00"),
			cells: texts, want: "2026-03-01 10:00:00=2"}, nine+"=2"),
		"a day in a driver zone": dailyWindow(1, trial{address: berlin, want: "2026-03-01"}),
		"old instants":           keys[time.Time]("timestamp", trial{before: row("09:00:00"), cells: "value", want: "2"}, nine+"=2"),
		"new instants in a session zone": keys[time.Time]("timestamp", trial{address: east, cells: texts,
			want: "2026-03-01 09:00:00=2"}, nine+"=1", first+"=1", nine+"=2", first),
		"old instants in a session zone": mended(keys[time.Time]("timestamp", trial{address: east, before: row("09:00:00"),
			cells: "value", want: "1", waits: "has shifted"}, nine+"=2"), "2"),
	}
}

func trialsOfSQLite() map[string]func(*world) {
	index := func(collation string) []string {
		return []string{"CREATE UNIQUE INDEX i ON t (k COLLATE " + collation + ")"}
	}
	return map[string]func(*world){
		"the collation of an index": upserts[string, int](trial{columns: "K text, value int", before: index("NOCASE"),
			want: "a=1", waits: twin}, `"a"=1`, `"A"=2`),
		"an exact index of a caseless column": upserts[string, int](trial{columns: "k CASELESS, value int",
			before: index("BINARY"), want: "a=1"}, `"a"=1`, `"A"=2`, `"A"`),
		"a collation outside the key": upserts[string, string](trial{columns: "k text PRIMARY KEY, value CASELESS",
			want: "A=y a=X"}, `"a"="x"`, `"A"="y"`, `"a"="X"`),
	}
}

func TestSinkStoresWhatItWasGivenOrWaits(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s server) {
		groups := []map[string]func(*world){trialsOfAll()}
		switch s.driver {
		case "pgx":
			groups = append(groups, trialsOfServers("timestamp(0)"), trialsOfPostgres())
		case "mysql":
			groups = append(groups, trialsOfServers("datetime"), trialsOfMariaDB())
		case "sqlite3":
			groups = append(groups, trialsOfSQLite())
		}
		var cases sync.WaitGroup
		turns := make(chan struct{}, 8) // PostgreSQL has 100 connections
		for _, group := range groups {
			for name, run := range group {
				cases.Go(func() {
					turns <- struct{}{}
					defer func() { <-turns }()
					t.Run(name, func(t *testing.T) { run(newWorld(t, s, 1)) })
				})
			}
		}
		cases.Wait()
	})
}
