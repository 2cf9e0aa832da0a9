//go:build unix

package sqlsink

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/kafka"
)

func TestSink(t *testing.T) {
	t.Parallel()
	onEach(t, func(t *testing.T, s server) {
		all := map[string]func(*world){
			"aborted records and tombstones": abortedAndDeleted, "poison records": poison, "bad values": badValues,
			"two writers": twoWriters, "retention": retention, "a topic grows and is created again": changedTopic,
			"a locked table": lockedTable, "a missing table": missingTable, "deadlocks": deadlocks, "a crawl": crawl,
			"a rival": rival, "a rival of another cluster": rivalOfAnotherCluster, "two databases": twoDatabases,
			"metrics and page": figures, "a serde without its registry": noRegistry, "only the log": onlyTheLog,
			"upsert of every kind": upsertOfEveryKind, "upsert of windows": upsertOfWindows,
			"a plan":               planOfMissingColumn,
			"upsert of keys alone": upsertOfKeysAlone, "upsert without a unique key": upsertWithoutUniqueKey,
			"upsert with a second key": upsertWithSecondKey, "upsert by key": upsertByKey,
			"upsert that merges keys": upsertThatMergesKeys, "upsert of an erased window": upsertOfErasedWindow,
			"upsert keeps values": upsertKeepsValues, "upsert into a new table": upsertIntoNewTable,
			"upsert into two databases": upsertIntoTwoDatabases, "two statements": twoStatements,
			"upsert of a time as text": upsertOfTimeAsText, "upsert of durations and timestamps": inEachMode(upsertOfTimes),
		}
		if s.driver != "sqlite3" {
			maps.Copy(all, map[string]func(*world){
				"upsert of many rows": inEachMode(upsertOfManyRows), "upsert with row triggers": upsertWithRowTriggers,
				"upsert of equal keys":           upsertOfKeysThatOnlyTheDatabaseFindsEqual,
				"upsert of a bad row among many": upsertOfBadRowAmongMany,
				"upsert of reused bytes":         upsertOfValuerWithBuffer,
			})
		}
		maps.Copy(all, s.cases)
		runAtOnce(t, s, all)
	})
}

// runAtOnce is for cases that mostly wait.
func runAtOnce(t *testing.T, s server, all map[string]func(*world)) {
	var cases sync.WaitGroup
	for name, run := range all {
		cases.Go(func() { t.Run(name, func(t *testing.T) { run(newWorld(t, s, 1)) }) })
	}
	cases.Wait()
}

func abortedAndDeleted(w *world) {
	w.configure("cleanup.policy", "compact")
	cl := kafka.Shared(w).Client(w, kgo.TransactionalID(w.name))
	for i, pairs := range [][]string{{"a=1", "b=it's; --"}, {"c=aborted", "b"}, {"a", "d="}} {
		w.ok(cl.BeginTransaction())
		w.ok(cl.ProduceSync(w.Context(), w.records(0, pairs...)...).FirstErr())
		w.ok(cl.EndTransaction(w.Context(), i != 1))
	}
	c := inserts()
	app, stop := w.start(c)
	w.notice(app, "no Config.Delete")
	stop()
	c.Delete, c.DeleteArgs = "DELETE FROM copies WHERE k = $1", func(k string) []any { return []any{k} }
	_, stop = w.start(c)
	w.hasRows("b=it's; -- d=")
	w.await("9", func() string { // the group has no lag, although a marker is last
		offsets, _ := w.admin.FetchOffsets(w.Context(), w.name+"-sqlsink-rows")
		return fmt.Sprint(offsets[w.out][0].At)
	})

	// Nothing says any more how long the sink was behind, but aborted records are no compaction.
	stop()
	w.ok(must(w.admin.DeleteGroup(w.Context(), w.name+"-sqlsink-rows")).Err)
	for i, pair := range []string{"e=aborted", "f=6"} {
		w.ok(cl.BeginTransaction())
		w.ok(cl.ProduceSync(w.Context(), w.records(0, pair)...).FirstErr())
		w.ok(cl.EndTransaction(w.Context(), i == 1))
	}
	app, _ = w.start(c)
	w.hasRows("b=it's; -- d= f=6")
	w.isQuiet(app, "deletes")
}

func poison(w *world) {
	c := inserts()
	c.Args = func(r record) []any {
		if r.Key[0] == '-' {
			return nil
		}
		return []any{r.Key, r.Value}
	}
	w.send(0, "a=1", "-=2", "c=3", "d=bad", "e=5", "=6", "g=bad", "h=8")
	app, _ := w.start(c)
	skip := w.notice(app, "offset 3 cannot be written")
	w.hasRows("a=1 c=3")
	w.exec(skip)
	w.exec(w.notice(app, "offset 5 cannot be written, and later ones wait: panic"))
	w.notice(app, "offset 6")
	w.exec(skip) // has no effect any more
	w.exec(w.mend)
	w.hasRows("a=1 c=3 e=5 g=bad h=8")
	w.recovers(app)
}

// losing is a connection that loses the first commit, and the responses to all others.
type losing struct {
	net.Conn
	commits *atomic.Int32
}

func (c losing) Write(b []byte) (int, error) {
	if !bytes.HasSuffix(b, []byte("commit\x00")) {
		return c.Conn.Write(b)
	}
	defer c.Close()
	if c.commits.Add(1) == 1 {
		return 0, io.ErrClosedPipe
	}
	return c.Conn.Write(b)
}

func unknownCommits(w *world) {
	var commits atomic.Int32
	c := must(pgx.ParseConfig(w.url))
	c.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return losing{conn, &commits}, err
	}
	w.db.Close()
	w.db = stdlib.OpenDB(*c)
	w.send(0, "a=1", "b=2", "c=3", "d=4")
	app, _ := w.start(inserts())
	if w.hasRows("a=1 b=2 c=3 d=4"); commits.Load() < 3 {
		w.Errorf("%d commits were disturbed", commits.Load())
	}
	w.measures(app, "kolk_sink_rows_total", "4")
	w.isQuiet(app, "rival")
}

// Both writers own the partition all the time, as a zombie does for a moment.
func twoWriters(w *world) {
	sink := w.sink(inserts())
	for _, group := range []string{"-a", "-b"} {
		c := w.config
		c.Application += group
		w.background(func(ctx context.Context) error { return sink.Run(ctx, c) })
	}
	for i := 1; i <= 30; i++ {
		w.ok(w.client.ProduceSync(w.Context(), w.records(0, fmt.Sprint("k=", i))...).FirstErr())
		w.selects(fmt.Sprint(i, i), "SELECT count(*), count(DISTINCT v) FROM copies")
	}
}

func retention(w *world) {
	w.send(0, "a=1")
	_, stop := w.start(inserts())
	w.hasRows("a=1")
	stop()
	if group := w.name + "-sqlsink-rows"; len(must(w.admin.DescribeGroups(w.Context(), group))[group].Members) > 0 {
		w.Error("Run has returned before the sink has left its group")
	}
	w.send(0, "b=2", "c=3", "d=4")
	w.ok(must(w.admin.DeleteRecords(w.Context(), kadm.OffsetsList{{Topic: w.out, At: 3}}.Offsets())).Error())
	app, _ := w.start(inserts())
	w.exec(w.notice(app, "offsets 1 to 2 were deleted"))
	w.hasRows("a=1 d=4")
	w.exec("UPDATE kolk_sink_offsets SET next_offset = 99")
	w.exec(w.notice(app, "the partition ends at 4"))
	w.send(0, "e=5")
	w.hasRows("a=1 d=4 e=5")
}

func changedTopic(w *world) {
	w.send(0, "a=1")
	app, _ := w.start(inserts())
	w.hasRows("a=1")
	w.ok(must(w.admin.CreatePartitions(w.Context(), 1, w.out)).Error())
	w.selects("2", "SELECT count(*) FROM kolk_sink_offsets")
	w.send(1, "b=2")
	w.hasRows("a=1 b=2")
	must(w.admin.DeleteTopic(w.Context(), w.out))
	w.ok(kafka.Shared(w).CreateTopics(w.Context(), 1, w.out))
	w.send(0, "c=3", "d=4")
	w.exec(w.notice(app, "/0: the topic was created again"))
	w.hasRows("a=1 b=2 c=3 d=4")
	w.recovers(app)
}
