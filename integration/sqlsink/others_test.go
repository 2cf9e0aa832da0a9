//go:build unix && sink

package sqlsink

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"math"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	_ "github.com/mattn/go-sqlite3"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/mariadb"
	"github.com/kolkstreams/kolk/integration/postgres"
	"github.com/kolkstreams/kolk/sqlsink"
)

func init() { databases = append(databases, mariaDB, sqLite, behindPooler()) }

var mariaDB = database{
	name: "MariaDB", driver: "mysql",
	start: func(t *testing.T) server {
		// The table of offsets must not rely on the default engine.
		m := mariadb.Start(t, "--idle-transaction-timeout=5", "--default-storage-engine=MyISAM", "--max-connections=500")
		return server{kill: m.Kill, restart: m.Restart, newSchema: func(name string) string {
			m.SQL("CREATE DATABASE " + name)
			return strings.TrimSuffix(m.DSN(), mariadb.Database) + name
		}}
	},
	create: []string{"CREATE TABLE copies (n serial, k text, v text, CONSTRAINT good CHECK (v <> 'bad')) ENGINE = InnoDB"},
	mend:   "ALTER TABLE copies DROP CONSTRAINT good",
	lock:   []string{"LOCK TABLES copies WRITE"}, unlock: []string{"UNLOCK TABLES"},
	upsert: "ON DUPLICATE KEY UPDATE total = total + 1", options: " ENGINE = InnoDB",
	useUp: "ALTER TABLE copies MODIFY n tinyint AUTO_INCREMENT, AUTO_INCREMENT = 127",
	cases: map[string]func(*world){
		"no serial": noSerial, "a topic in another case": respelledTopic,
		"a rollback at the probe": rollbackAtProbe("'40001' SET MYSQL_ERRNO = 1213"),
		"MyISAM":                  withoutTransactions("MyISAM"), "Aria": withoutTransactions("Aria"),
		"offsets without transactions": offsetsWithoutTransactions,
		"bare offsets and two writers": bareOffsetsAndTwoWriters, "bare offsets and a stop": bareOffsetsAndStop,
		"bare offsets that cannot move": bareOffsetsCannotMove, "a stop before the commit": stopBeforeCommit("a=1", "b=stop"),
		"a stop in the first statement": stopBeforeCommit("a=stop"), "a stop at a lock": stopAtLock,
		"no SAVEPOINT": refusedProbe("SAVEPOINT kolk"), "no SHOW WARNINGS": refusedProbe("SHOW WARNINGS"),
		"an interrupted probe": failedProbe(1), "a refused probe of MyISAM": failedProbe(math.MaxInt32),
		"an interrupted engine check":      failedEngineCheck(engineCheck, 2, interrupted),
		"an engine check that times out":   failedEngineCheck(engineCheck, 2, "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1205"),
		"a refused engine check of MyISAM": failedEngineCheck(engineCheck, math.MaxInt32, "no such statement"),
		"a lost engine check of MyISAM":    failedEngineCheck(engineCheck, math.MaxInt32, hangUp),
		"an interrupted dialect check":     failedEngineCheck("SELECT version()", 2, interrupted),
		"a refused dialect check":          failedEngineCheck("SELECT @@version_comment", math.MaxInt32, "no such statement"),
		"a lost dialect check":             failedEngineCheck("SELECT @@version_comment", 2, hangUp),
		"a refused engine check":           unknownInnoDB("no such statement"), "a lost engine check": unknownInnoDB(hangUp),
		"an engine check without rows": unknownInnoDB("SELECT 1 LIMIT 0"), "an engine check that recovers": engineCheckRecovers,
		"bare offsets frozen at the move":               bareOffsetsFrozen("UPDATE kolk_sink_offsets", "a=1 a=1 b=2"),
		"bare offsets frozen at the release":            bareOffsetsFrozen("DO RELEASE_LOCK('kolk ", "a=1 b=2"),
		"bare offsets that become InnoDB":               bareOffsetsBecomeInnoDB,
		"a silent rollback at the probe":                rollbackAtProbe("'HY000' SET MYSQL_ERRNO = 1105"),
		"no engine and no GET_LOCK":                     withoutLock("InnoDB", "SELECT GET_LOCK"),
		"no engine and no COMMIT AND CHAIN":             withoutLock("InnoDB", "COMMIT AND CHAIN"),
		"no engine of MyISAM and no GET_LOCK":           withoutLock("MyISAM", "SELECT GET_LOCK"),
		"no engine of MyISAM and no ROLLBACK AND CHAIN": withoutLock("MyISAM", "ROLLBACK AND CHAIN"),
		"no engine and no RELEASE_LOCK":                 withoutLock("InnoDB", "DO RELEASE_LOCK"),
		"no engine of MyISAM and no RELEASE_LOCK":       withoutLock("MyISAM", "DO RELEASE_LOCK"),
		"no engine and an interrupted GET_LOCK":         lockRecovers,
		"names in other case":                           namesInOtherCase, "a table that ignores case": tableIgnoresCase,
		"upsert with column grants": upsertWithColumnGrants, "upsert of checked JSON": upsertOfCheckedJSON,
		"upsert of a time as date":     upsertOfTimeAsDate,
		"upsert without a strict mode": upsertOfNullAmongMany("InnoDB", "?sql_mode=%27%27"),
		"upsert into MyISAM":           upsertOfNullAmongMany("MyISAM", ""),
		"upsert with a MyISAM trigger": upsertOfLongValueAfterMyISAM,
	},
}

var sqLite = database{
	name: "SQLite", driver: "sqlite3",
	start: func(t *testing.T) server {
		dir := t.TempDir()
		return server{newSchema: func(name string) string {
			return "file:" + filepath.Join(dir, name) + "?_busy_timeout=2000&_sync=0&_fk=1"
		}}
	},
	create: []string{"CREATE TABLE copies (n integer PRIMARY KEY, k text, v text)",
		"CREATE TRIGGER good BEFORE INSERT ON copies WHEN new.v = 'bad' BEGIN SELECT raise(ABORT, 'it is bad'); END"},
	mend: "DROP TRIGGER good",
	lock: []string{"BEGIN", "SELECT count(*) FROM copies"}, unlock: []string{"ROLLBACK"}, // a reader stops commits
	deferred: postgreSQL.deferred, upsert: postgreSQL.upsert,
	cases: map[string]func(*world){"no journal": noJournal, "compaction by Kafka": compactionByKafka,
		"upsert of checked JSON": upsertOfCheckedJSON},
}

const unprepared = "&default_query_exec_mode=exec"

func behindPooler() database {
	d := postgreSQL
	d.name, d.cases = "pgbouncer", map[string]func(*world){"prepared statements": preparedStatements,
		"upsert of arrays": inEachMode(upsertOfArrays)}
	d.start = func(t *testing.T) server {
		p := postgres.Start(t)
		url := strings.Replace(p.URL(), ":"+p.Port+"/postgres", ":"+p.Pooler()+"/%s", 1) + unprepared
		return server{kill: p.Kill, restart: p.Restart, newSchema: func(name string) string {
			p.SQL("CREATE DATABASE " + name) // pgbouncer takes no search_path
			return fmt.Sprintf(url, name)
		}}
	}
	return d
}

// With the defaults of pgx, a client finds that another one has prepared its statement.
func preparedStatements(w *world) {
	c, good := inserts(), w.db
	w.db = w.open(strings.TrimSuffix(w.url, unprepared))
	w.db.SetMaxIdleConns(0) // each transaction has a new client
	w.send(0, "a=1")
	app, stop := w.start(c)
	n := w.awaitNotice(app, "42P05")
	if n.Subject != "sink rows: database" || !strings.Contains(n.Remedy, "default_query_exec_mode=exec") ||
		strings.Contains(n.Remedy, "UPDATE") {
		w.Errorf("the notice is %q", n)
	}
	stop()
	w.db = good
	w.start(c)
	w.hasRows("a=1")
}

func withoutTransactions(engine string) func(*world) {
	return func(w *world) {
		w.exec("ALTER TABLE copies ENGINE = " + engine)
		w.send(0, append(numbered(0, 300), "k=bad", "k=last")...)
		app, _ := w.start(inserts())
		skip := w.notice(app, "offset 300 cannot be written")
		if got := w.query("SELECT count(*) FROM copies", ""); got != "300" {
			w.Fatalf("300 records have become %s rows", got)
		}
		w.notice(app, "a table without transactions")
		w.exec("ALTER TABLE copies ENGINE = InnoDB")
		w.exec(skip)
		w.selects("301 301", "SELECT count(*), count(DISTINCT v) FROM copies")
		w.recoversWhileBusy(app)
	}
}

// recoversWhileBusy is for notices that end when a statement shows that the cause is gone.
func (w *world) recoversWhileBusy(app *kolk.App) {
	w.Helper()
	w.await("false", func() string {
		w.ok(w.client.ProduceSync(w.Context(), w.records(0, "k=more")...).FirstErr())
		return fmt.Sprint(strings.Contains(fmt.Sprint(app.Health().Notices), "without transactions"))
	})
	w.recovers(app)
}

// tapped is a connection whose packets go through a function.
type tapped struct {
	net.Conn
	write func(net.Conn, []byte) (int, error)
}

func (c tapped) Write(b []byte) (int, error) { return c.write(c.Conn, b) }

func (w *world) tap(write func(net.Conn, []byte) (int, error)) {
	c := must(mysql.ParseDSN(w.url))
	c.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return tapped{conn, write}, err
	}
	w.db.Close()
	w.db = sql.OpenDB(must(mysql.NewConnector(c)))
}

const (
	interrupted = "SIGNAL SQLSTATE '70100' SET MYSQL_ERRNO = 1317"
	hangUp      = "" // loses the connection, so the error has no number
)

// replace sends another query in place of the first ones that have a beginning, and counts all.
func (w *world) replace(times int32, beginning, query string) *atomic.Int32 {
	var seen atomic.Int32
	w.tap(func(conn net.Conn, b []byte) (int, error) {
		if !bytes.Contains(b, []byte("\x03"+beginning)) || seen.Add(1) > times {
			return conn.Write(b)
		}
		return len(b), sendInstead(conn, query)
	})
	return &seen
}

func sendInstead(conn net.Conn, query string) error {
	if query == hangUp {
		return conn.Close()
	}
	_, err := conn.Write(append([]byte{byte(len(query) + 1), 0, 0, 0, 3}, query...))
	return err
}

// hideEngine is replace on a server that does not tell the engine.
func (w *world) hideEngine(times int32, beginning, query string) {
	var seen atomic.Int32
	w.tap(func(conn net.Conn, b []byte) (int, error) {
		switch {
		case bytes.Contains(b, []byte(engineCheck)):
			return len(b), sendInstead(conn, "SELECT 1 LIMIT 0")
		case bytes.Contains(b, []byte("\x03"+beginning)) && seen.Add(1) <= times:
			return len(b), sendInstead(conn, query)
		}
		return conn.Write(b)
	})
}

// The user's table is of MyISAM, so it shows each statement that was sent twice.
func withoutLock(engine, refused string) func(*world) {
	return func(w *world) {
		w.exec(oldOffsets + " ENGINE = " + engine)
		w.exec("ALTER TABLE copies ENGINE = MyISAM")
		w.hideEngine(math.MaxInt32, refused, "no such statement")
		w.send(0, "a=1", "b=2", "c=bad", "d=4")
		app, _ := w.start(inserts())
		w.notice(app, "offset 2 cannot be written")
		w.selects("2", "SELECT next_offset FROM kolk_sink_offsets")
		w.exec(w.mend)
		w.hasRows("a=1 b=2 c=bad d=4")
		w.selects("4", "SELECT next_offset FROM kolk_sink_offsets")
		if engine == "InnoDB" {
			w.isQuiet(app, "offsets")
			w.isQuiet(app, "lock")
		} else {
			w.notice(app, "lock: ask whether the server takes GET_LOCK")
		}
	}
}

// A passing failure must not cost a record its lock.
func lockRecovers(w *world) {
	w.hideEngine(2, "SELECT GET_LOCK", interrupted)
	w.send(0, "a=", "b=")
	w.start(insertsWithLock(w))
	w.hasRows("a=locked b=free")
}

// copiesDespite checks that three records become three rows, although a query was replaced.
func (w *world) copiesDespite(replaced *atomic.Int32) *kolk.App {
	w.Helper()
	w.send(0, "a=1", "b=2", "c=3")
	app, _ := w.start(inserts())
	w.selects("3", "SELECT next_offset FROM kolk_sink_offsets")
	if got := w.query("SELECT k FROM copies ORDER BY n", ""); got != "a b c" || replaced.Load() == 0 {
		w.Errorf("the rows are %q; replaced: %d", got, replaced.Load())
	}
	return app
}

// The first SAVEPOINT ends the transaction, as a node of Galera may.
func rollbackAtProbe(state string) func(*world) {
	return func(w *world) {
		w.copiesDespite(w.replace(1, "SAVEPOINT kolk", "BEGIN NOT ATOMIC ROLLBACK; SIGNAL SQLSTATE "+state+"; END"))
	}
}

func refusedProbe(statement string) func(*world) {
	return func(w *world) {
		app := w.copiesDespite(w.replace(math.MaxInt32, statement, "no such statement"))
		w.notice(app, "transactions: ask whether the table has transactions")
	}
}

// A sink that took the table for one of InnoDB would write the first records again after the bad one.
func failedProbe(times int32) func(*world) {
	return func(w *world) {
		w.exec("ALTER TABLE copies ENGINE = MyISAM")
		w.replace(times, "SAVEPOINT kolk", interrupted)
		w.send(0, "a=1", "b=2", "c=bad")
		app, _ := w.start(inserts())
		w.notice(app, "offset 2 cannot be written")
		if got := w.query("SELECT k FROM copies ORDER BY n", ""); got != "a b" {
			w.Errorf("the rows are %q, want a b", got)
		}
	}
}

const engineCheck = "SELECT e.transactions"

// The first record shows that a rollback takes the offset back, so the others need no lock.
func unknownInnoDB(instead string) func(*world) {
	return func(w *world) {
		w.replace(math.MaxInt32, engineCheck, instead)
		app, _ := w.start(insertsWithLock(w))
		w.notice(app, "offsets: ask whether table kolk_sink_offsets has transactions")
		w.send(0, "a=", "b=", "c=")
		w.hasRows("a=locked b=free c=free")
		w.isQuiet(app, "offsets")
	}
}

// A passing failure must not cost a table of InnoDB its guarantee, not even for one record.
func engineCheckRecovers(w *world) {
	w.replace(2, engineCheck, hangUp)
	w.send(0, "a=")
	c := insertsWithLock(w)
	c.Timeout = time.Minute
	w.start(c)
	w.hasRows("a=free")
}

// insertsWithLock writes as the value whether the sink holds the named lock of partition 0.
func insertsWithLock(w *world) sqlsink.Config[string, string] {
	c := inserts()
	c.Statement = "INSERT INTO copies (k, v) VALUES ($1, " +
		"if(is_free_lock(concat('kolk ', left(sha2($2, 256), 32))), 'free', 'locked'))"
	c.Args = func(r record) []any {
		return []any{r.Key, strings.ToLower("WHERE sink = 'rows' AND topic = '" + w.out + "' AND topic_partition = 0")}
	}
	return c
}

// A sink that took the table of offsets for one of InnoDB would pass both records at its first failure.
func failedEngineCheck(query string, times int32, instead string) func(*world) {
	return func(w *world) {
		w.exec(oldOffsets + " ENGINE = MyISAM")
		_, stop := w.start(inserts())
		w.selects("0", "SELECT next_offset FROM kolk_sink_offsets")
		stop()
		w.replace(times, query, instead)
		w.send(0, "a=bad", "b=2")
		app, _ := w.start(inserts())
		w.await("true", func() string {
			if got := w.query("SELECT next_offset FROM kolk_sink_offsets", ""); got != "0" {
				w.Fatalf("no record can be written, and the offset is %s", got)
			}
			return fmt.Sprint(strings.Contains(fmt.Sprint(app.Health().Notices), "offset 0 cannot be written"))
		})
		w.exec(w.mend)
		w.hasRows("a=bad b=2")
	}
}

// runUntil runs a sink alone, and returns what waits for its end.
func (w *world) runUntil(ctx context.Context, c sqlsink.Config[string, string]) (wait func()) {
	sink := w.sink(c)
	return w.background(func(context.Context) error { return sink.Run(ctx, w.config) })
}

// stopAt returns a context that ends when a statement with the last argument "stop" is sent.
func (w *world) stopAt() context.Context {
	ctx, stop := context.WithCancel(w.Context())
	w.Cleanup(stop)
	w.tap(func(conn net.Conn, b []byte) (int, error) {
		if bytes.HasSuffix(b, []byte("stop")) {
			defer stop()
		}
		return conn.Write(b)
	})
	return ctx
}

func stopBeforeCommit(pairs ...string) func(*world) {
	return func(w *world) {
		w.exec("ALTER TABLE copies ENGINE = MyISAM")
		w.send(0, append(pairs, "z=later")...)
		wait := w.runUntil(w.stopAt(), inserts())
		w.hasRows(strings.Join(pairs, " "))
		wait()
		if got := w.query("SELECT next_offset FROM kolk_sink_offsets", ""); got != fmt.Sprint(len(pairs)) {
			w.Errorf("%d rows are written, and the offset is %s", len(pairs), got)
		}
	}
}

// mayIdle keeps the server from ending a transaction that a test holds open.
const mayIdle = "?idle_transaction_timeout=0"

// With InnoDB, a stop does not wait for a lock until Config.Timeout.
func stopAtLock(w *world) {
	holder := must(w.open(w.url+mayIdle).BeginTx(w.Context(), nil))
	defer holder.Rollback()
	must(holder.Exec("SELECT * FROM copies FOR UPDATE"))
	ctx, c := w.stopAt(), inserts()
	c.Timeout, c.Statement = time.Hour, "SET STATEMENT innodb_lock_wait_timeout = 3600 FOR "+c.Statement
	w.send(0, "a=stop")
	sink, hasEnded := w.sink(c), new(atomic.Bool)
	w.background(func(context.Context) error { defer hasEnded.Store(true); return sink.Run(ctx, w.config) })
	w.await("true", func() string { return fmt.Sprint(hasEnded.Load()) })
	if got := w.query("SELECT next_offset, (SELECT count(*) FROM copies) FROM kolk_sink_offsets", " "); got != "0 0" {
		w.Errorf("the offset and the rows are %s, want 0 0", got)
	}
}

func bareOffsetsAndTwoWriters(w *world) {
	w.exec(oldOffsets + " ENGINE = MyISAM")
	w.exec("ALTER TABLE copies ENGINE = MyISAM")
	twoWriters(w)
}

// Eight partitions are inside their records at a stop, and the others wait for a turn.
func bareOffsetsAndStop(w *world) {
	const partitions = 12
	w.db = w.open(w.url + mayIdle)
	w.exec(oldOffsets + " ENGINE = MyISAM")
	w.ok(must(w.admin.UpdatePartitions(w.Context(), partitions, w.out)).Error())
	ctx, stop := context.WithCancel(w.Context())
	defer stop()
	var inside atomic.Int32
	c := inserts()
	c.Timeout, c.Args = time.Minute, func(r record) []any {
		inside.Add(1)
		<-ctx.Done()
		return []any{r.Key, r.Value}
	}
	wait := w.runUntil(ctx, c)
	w.selects(fmt.Sprint(partitions), "SELECT count(*) FROM kolk_sink_offsets")
	for i := range int32(partitions) {
		w.send(i, "a=1", "b=2")
	}
	w.await("8", func() string { return fmt.Sprint(inside.Load()) })
	const both = "SELECT sum(next_offset), (SELECT count(*) FROM copies) FROM kolk_sink_offsets"
	if got := w.query(both, " "); got != "0 0" {
		w.Errorf("another writer sees the offsets and rows %s, while no record is written", got)
	}
	stop()
	wait()
	if got := w.query(both, " "); got != "8 8" {
		w.Errorf("the offsets and rows after the stop are %s, want 8 8", got)
	}
}

func bareOffsetsCannotMove(w *world) {
	w.exec(oldOffsets + " ENGINE = MyISAM")
	w.copiesDespite(w.replace(3, "UPDATE kolk_sink_offsets", "no such statement"))
}

// A writer freezes after its commit. The server ends an idle transaction, and only so the named lock.
func bareOffsetsFrozen(statement, want string) func(*world) {
	return func(w *world) {
		w.exec(oldOffsets + " ENGINE = MyISAM")
		var isFrozen atomic.Bool
		w.tap(func(conn net.Conn, b []byte) (int, error) {
			if bytes.Contains(b, []byte(statement)) {
				isFrozen.Store(true)
				<-w.Context().Done()
			}
			return conn.Write(b)
		})
		w.send(0, "a=1", "b=2")
		c := inserts()
		c.Timeout = time.Hour // a frozen process closes no connection
		w.start(c)
		w.await("true", func() string { return fmt.Sprint(isFrozen.Load()) })
		w.db = w.open(w.url)
		w.config.Application += "-b"
		w.start(inserts())
		w.hasRows(want)
	}
}

// The table is altered while a record is committed and its offset is not.
func bareOffsetsBecomeInnoDB(w *world) {
	w.exec(oldOffsets + " ENGINE = MyISAM")
	var moves atomic.Int32
	operator := w.open(w.url)
	w.tap(func(conn net.Conn, b []byte) (int, error) {
		if !bytes.Contains(b, []byte("UPDATE kolk_sink_offsets")) || moves.Add(1) > 1 {
			return conn.Write(b)
		}
		conn.Close()
		must(operator.Exec("ALTER TABLE kolk_sink_offsets ENGINE = InnoDB"))
		return len(b), nil
	})
	w.copiesDespite(&moves)
}

// oldOffsets is the table as 598abfd creates it, with the defaults of the server.
const oldOffsets = "CREATE TABLE kolk_sink_offsets (sink VARCHAR(100) NOT NULL, topic VARCHAR(249) NOT NULL, " +
	"topic_partition INTEGER NOT NULL, topic_id VARCHAR(32) NOT NULL, next_offset BIGINT NOT NULL, " +
	"PRIMARY KEY (sink, topic, topic_partition)) CHARACTER SET latin1"

func offsetsWithoutTransactions(w *world) {
	w.exec(oldOffsets + " ENGINE = MyISAM")
	w.send(0, "a=1", "b=bad", "c=3")
	app, _ := w.start(inserts())
	alter := w.notice(app, "kolk_sink_offsets is without transactions")
	w.notice(app, "offset 1 cannot be written")
	w.exec(w.mend)
	w.hasRows("a=1 b=bad c=3")
	w.selects("MyISAM", "SELECT engine FROM information_schema.tables "+
		"WHERE table_schema = DATABASE() AND table_name = 'kolk_sink_offsets'")
	w.exec(alter)
	w.recoversWhileBusy(app)
}

// The row was made for a topic whose name had another case, and an operator has given it the new id.
func respelledTopic(w *world) {
	w.exec(oldOffsets + " ENGINE = InnoDB")
	w.send(0, "a=1")
	_, stop := w.start(inserts())
	w.hasRows("a=1")
	stop()
	w.exec("UPDATE kolk_sink_offsets SET topic = upper(topic)")
	w.send(0, "b=2")
	w.start(inserts())
	w.hasRows("a=1 b=2")
}

func namesInOtherCase(w *world) {
	w.send(0, "a=1")
	w.start(inserts())
	w.hasRows("a=1")
	c := inserts()
	c.Name = "Rows"
	w.config.Application += "-b"
	w.start(c)
	w.hasRows("a=1 a=1")
}

func tableIgnoresCase(w *world) {
	w.exec(oldOffsets + " ENGINE = InnoDB")
	w.send(0, "a=1")
	_, stop := w.start(inserts())
	w.hasRows("a=1")
	stop()
	c := inserts()
	c.Name = "Rows"
	app, stop := w.start(c)
	w.notice(app, "it uses the offsets of sink rows")
	w.send(0, "b=2")
	w.hasRows("a=1 b=2") // it may be the same sink
	stop()
	w.out = w.name + ".Out"
	w.ok(kafka.Shared(w).CreateTopics(w.Context(), 1, w.out))
	app, _ = w.start(inserts())
	if statement := w.notice(app, "its row of offsets is that of topic "+w.name+".out"); statement != "" {
		w.Errorf("the remedy changes the offset of the other sink: %s", statement)
	}
}

func noJournal(w *world) {
	w.db = w.open(w.url + "&_journal=OFF")
	app, _ := w.start(inserts())
	w.notice(app, "journal_mode OFF")
}

// The cleaner needs two passes for a tombstone, and new records for each. It looks every 15 s.
func compactionByKafka(w *world) {
	for name, value := range map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "1",
		"segment.ms": "1000", "min.cleanable.dirty.ratio": "0.0"} {
		w.configure(name, value)
	}
	w.send(0, "a=1")
	_, stop := w.start(deleting("rows"))
	w.hasRows("a=rows")
	stop()
	w.send(0, "a")
	w.await("true", func() string {
		w.ok(w.client.ProduceSync(w.Context(), w.records(0, "b=1")...).FirstErr())
		return fmt.Sprint(w.nextRecord(0, 0) > 1)
	})
	app, _ := w.start(deleting("rows"))
	w.notice(app, "compaction has removed records from offset 1")
}
