//go:build unix

package sqlsink

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/internal/tools/overview"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/jsonschema"
	"github.com/kolkstreams/kolk/serde/registry"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// numbered returns pairs whose values count.
func numbered(from, to int) (pairs []string) {
	for i := from; i < to; i++ {
		pairs = append(pairs, fmt.Sprint("k=", i))
	}
	return pairs
}

func (w *world) blamesNoRecord(app *kolk.App, words string) {
	w.Helper()
	if n := w.awaitNotice(app, words); n.Subject != "sink rows: database" || strings.Contains(n.Remedy, "UPDATE") {
		w.Errorf("the notice is %q", n)
	}
}

func lockedTable(w *world) {
	w.send(0, "a=1")
	app, _ := w.start(inserts())
	w.hasRows("a=1")
	session := must(w.db.Conn(w.Context()))
	defer session.Close()
	run := func(statements []string) {
		for _, s := range statements {
			must(session.ExecContext(w.Context(), s))
		}
	}
	run(w.lock)
	w.send(0, "b=2")
	w.blamesNoRecord(app, "sink rows: ")
	run(w.unlock)
	w.hasRows("a=1 b=2")
	w.recovers(app)
}

func missingTable(w *world) {
	w.exec("ALTER TABLE copies RENAME TO elsewhere")
	w.send(0, "a=1", "b=2")
	app, _ := w.start(inserts())
	w.blamesNoRecord(app, "copies")
	w.exec("ALTER TABLE elsewhere RENAME TO copies")
	w.hasRows("a=1 b=2")
}

func badValues(w *world) {
	w.exec("CREATE TABLE known (v integer PRIMARY KEY)" + w.options)
	w.exec("INSERT INTO known VALUES (1)")
	w.exec("CREATE TABLE typed (k varchar(9) PRIMARY KEY, v integer NOT NULL, FOREIGN KEY (v) REFERENCES known (v) " +
		w.deferred + ")" + w.options)
	values := map[string]any{"good": 1, "null": nil, "text": "x", "unknown": 2, "huge": uint64(1 << 63), "no value": w}
	c := inserts()
	c.Statement, c.Args = "INSERT INTO typed VALUES ($1, $2)", func(r record) []any { return []any{r.Key, values[r.Value]} }
	w.send(0, "a=good", "b=null", "c=text", "a=good", "d=unknown", "e=huge", "f=no value", "g=good")
	app, _ := w.start(c)
	for offset := 1; offset <= 6; offset++ {
		w.exec(w.notice(app, fmt.Sprintf("offset %d cannot be written", offset)))
	}
	w.selects("a g", "SELECT k FROM typed ORDER BY k")
	w.recovers(app) // the operator is no rival
}

// Six partitions in two instances add to the same rows, in different orders.
func deadlocks(w *world) {
	const partitions, each = 6, 1000
	w.exec("CREATE TABLE sums (k varchar(9) PRIMARY KEY, total integer)" + w.options)
	w.ok(must(w.admin.UpdatePartitions(w.Context(), partitions, w.out)).Error())
	c := inserts()
	c.Statement, c.Timeout = "INSERT INTO sums VALUES ($1, 1) "+w.upsert, 0
	c.Args = func(r record) []any { return []any{r.Key} }
	w.start(c)
	w.start(c)
	w.hasMembers(2)
	w.selects(fmt.Sprint(partitions), "SELECT count(*) FROM kolk_sink_offsets")
	var records []*kgo.Record
	for i := range int32(partitions * each) {
		records = append(records, w.records(i%partitions, fmt.Sprint(rand.N(20), "=1"))...)
	}
	w.ok(w.newClient().ProduceSync(w.Context(), records...).FirstErr())
	w.selects(fmt.Sprint(partitions*each), "SELECT sum(total) FROM sums")
	if w.driver != "sqlite3" {
		w.logs("transactions of a SQL sink conflict")
	}
	w.staysOneDatabase(func() {})
}

// staysOneDatabase calls meanwhile until the instances have compared each other's offsets with
// their database, which they do about as often as those are published.
func (w *world) staysOneDatabase(meanwhile func()) {
	w.Helper()
	notes := make(map[string]bool)
	w.await("5", func() string {
		meanwhile()
		offsets, _ := w.admin.FetchOffsets(w.Context(), w.name+"-sqlsink-rows")
		if note := offsets[w.out][0].Metadata; note != "" {
			notes[note] = true
		}
		return fmt.Sprint(len(notes))
	})
	if w.log.has("sink rows: databases") {
		w.Error("two instances with one database have had the notice for two")
	}
}

// The second instance has nothing to write, and reads a copy of the offsets that follows far behind.
func laggingReplica(w *world) {
	w.send(0, numbered(0, 3000)...)
	w.start(inserts())
	w.selects("3000", "SELECT count(*) FROM copies")
	primary := w.query("SELECT current_schema()", "")
	w.useSchema("b")
	w.exec("CREATE TABLE kolk_sink_offsets AS SELECT sink, topic, topic_partition, topic_id, 0 AS next_offset FROM " +
		primary + ".kolk_sink_offsets")
	w.start(inserts())
	w.hasMembers(2)
	w.staysOneDatabase(func() { w.exec("UPDATE kolk_sink_offsets SET next_offset = next_offset + 1") })
}

func attachedTwice(w *world) {
	app := copier(w.config, w.name+".in", w.name+".other")
	w.sink(inserts()).Attach(app)
	w.sink(inserts()).Attach(app)
	w.background(app.Run)
	w.keepsOldTable(w.awaitNotice(app, "attached twice"))
}

const repeatableRead = "&default_transaction_isolation=repeatable%20read"

func deadlocksUnderRepeatableRead(w *world) {
	w.db = w.open(w.url + repeatableRead)
	deadlocks(w)
}

// The first statement fails with a SQLSTATE. Other instances have open transactions, of which one
// commits while the sink waits for it.
func besideBusyInstance(state, retries string) func(*world) {
	return func(w *world) {
		w.exec("CREATE SEQUENCE calls")
		w.exec("CREATE FUNCTION once(state text) RETURNS text LANGUAGE plpgsql AS $$ BEGIN " +
			"IF nextval('calls') = 1 THEN RAISE USING ERRCODE = state; END IF; RETURN state; END $$")
		w.db = w.open(w.url + repeatableRead)
		c := inserts()
		c.Statement, c.Timeout = "INSERT INTO copies (k, v) VALUES ($1, once($2))", 20*time.Second
		app, _ := w.start(c)
		w.selects("1", "SELECT count(*) FROM kolk_sink_offsets")
		begin := func(partition string) *sql.Tx {
			w.exec("INSERT INTO kolk_sink_offsets SELECT sink, topic, " + partition + ", topic_id, 0 " +
				"FROM kolk_sink_offsets WHERE topic_partition = 0")
			tx := must(w.db.BeginTx(w.Context(), nil))
			must(tx.Exec("UPDATE kolk_sink_offsets SET next_offset = 1 WHERE topic_partition = " + partition))
			return tx
		}
		other := begin("8")
		defer begin("9").Rollback()
		var pid string
		w.ok(other.QueryRow("SELECT pg_backend_pid()::text").Scan(&pid))
		w.send(0, "a="+state)
		if state == "40P01" {
			w.selects("1", "SELECT count(*) FROM pg_stat_activity WHERE "+pid+" = ANY (pg_blocking_pids(pid))")
			w.ok(other.Commit())
		}
		w.hasRows("a=" + state)
		if got := metric(app, "kolk_sink_retries_total"); got != retries {
			w.Errorf("%s attempts have failed, want %s", got, retries)
		}
	}
}

func noSerial(w *world) {
	w.exec(w.useUp)
	w.send(0, "a=1")
	app, _ := w.start(inserts())
	w.hasRows("a=1")
	w.send(0, "b=2")
	w.blamesNoRecord(app, "offset 1")
}

// unbound is a serde whose registry is not configured.
type unbound struct{ serde.Serde[string] }

func (unbound) Bind(context.Context, serde.Target) (serde.Serde[string], error) {
	return nil, errors.New("no registry")
}

func noRegistry(w *world) {
	w.send(0, "a=1")
	app := copier(w.config, w.name+".in", w.name+".other")
	must(sqlsink.New(w.db, topology.NewTopic[string, string](w.out, serde.String(), unbound{serde.String()}),
		inserts())).Attach(app)
	w.background(app.Run)
	if statement := w.notice(app, "no registry"); statement != "" {
		w.Errorf("the remedy loses a good record: %s", statement)
	}
}

// The registry is of another environment, or was restored empty.
func emptyRegistry(w *world) {
	empty := httptest.NewServer(http.HandlerFunc(func(answer http.ResponseWriter, _ *http.Request) {
		http.Error(answer, `{"error_code": 40401, "message": "not found"}`, http.StatusNotFound)
	}))
	w.Cleanup(empty.Close)
	w.send(0, "a=\x00\x00\x00\x00\x07\"good\"")
	app := copier(w.config, w.name+".in", w.name+".other")
	values := jsonschema.For[string](must(registry.New(empty.URL)))
	must(sqlsink.New(w.db, topology.NewTopic(w.out, serde.String(), values), inserts())).Attach(app)
	w.background(app.Run)
	if statement := w.notice(app, "schema registry: schema 7"); statement != "" {
		w.Errorf("the remedy loses a good record: %s", statement)
	}
}

// One notice follows another of its subject, and there is no App to ask for it.
func onlyTheLog(w *world) {
	w.send(0, "a=bad", "b=bad")
	sink := w.sink(inserts())
	w.background(func(ctx context.Context) error { return sink.Run(ctx, w.config) })
	w.logs("offset 0 cannot be written")
	w.exec("UPDATE kolk_sink_offsets SET next_offset = 1")
	w.logs("next_offset = 2 WHERE")
}

// Each record fails once, so the sink never stands still.
func crawl(w *world) {
	var seen sync.Map
	c := inserts()
	c.Args = func(r record) []any {
		if _, again := seen.LoadOrStore(r.Value, true); !again {
			return []any{r.Key}
		}
		return []any{r.Key, r.Value}
	}
	w.send(0, numbered(0, 8)...)
	app, _ := w.start(c)
	w.selects("8", "SELECT count(*) FROM copies")
	if statement := w.notice(app, "the sink goes on, but has failed"); statement != "" {
		w.Errorf("the remedy loses a good record: %s", statement)
	}
}

func rival(w *world) {
	w.exec("CREATE TABLE others (k text, v text)" + w.options)
	shop, _ := w.start(inserts())
	c := inserts()
	c.Statement = "INSERT INTO others VALUES ($1, $2)"
	w.config.Application += "-billing"
	billing, _ := w.start(c)
	w.await("true", func() string {
		w.ok(w.client.ProduceSync(w.Context(), w.records(0, "k=1")...).FirstErr())
		return fmt.Sprint(strings.Contains(fmt.Sprint(shop.Health().Notices, billing.Health().Notices),
			"sink rows: rival another writer has moved the offset of "+w.out+"/0"))
	})
	for _, n := range append(shop.Health().Notices, billing.Health().Notices...) {
		if n.Subject == "sink rows: rival" {
			w.keepsOldTable(n)
			if !strings.Contains(n.Remedy, "has not checked for missing rows") {
				w.Errorf("the remedy vouches for the rows: %s", n.Remedy)
			}
		}
	}
}

// keepsOldTable checks the remedy for two sinks of one name. An emptied table loses what the topic
// no longer has, and a new name doubles rows in the old one.
func (w *world) keepsOldTable(n kolk.Notice) {
	w.Helper()
	if !strings.Contains(n.Remedy, "a new table, and keep the old") || strings.Contains(n.Remedy, "empty") {
		w.Errorf("the remedy is %q", n.Remedy)
	}
}

// The row belongs to a topic of the same name on another cluster.
func rivalOfAnotherCluster(w *world) {
	_, stop := w.start(inserts())
	w.selects("1", "SELECT count(*) FROM kolk_sink_offsets")
	stop()
	w.exec("UPDATE kolk_sink_offsets SET topic_id = 'abc'")
	app, _ := w.start(inserts())
	if n := w.awaitNotice(app, "is on another cluster"); !strings.Contains(n.Remedy, "they are written again") {
		w.Errorf("the remedy does not warn of double rows: %s", n.Remedy)
	}
	w.exec("UPDATE kolk_sink_offsets SET next_offset = 7")
	if statement := w.notice(app, "another writer moves its offset"); statement != "" {
		w.Errorf("the remedy changes the offset of the other sink: %s", statement)
	}
}

// With one partition, the second instance has nothing to write.
func twoDatabases(w *world) {
	w.send(0, "a=1")
	_, stop := w.start(inserts())
	w.hasRows("a=1")
	w.useSchema("b")
	second, _ := w.start(inserts())
	w.hasMembers(2)
	w.notice(second, "sink rows: databases: another member of group "+w.name+"-sqlsink-rows has written")
	w.keepsOldTable(w.awaitNotice(second, "databases"))
	stop()
	w.hasRows("a=1")
	w.recovers(second)
}

// configure sets a setting of the topic out, and waits until it holds.
func (w *world) configure(name, value string) {
	w.ok(must(w.admin.AlterTopicConfigs(w.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, w.out))[0].Err)
	w.await("true", func() string {
		return fmt.Sprint(slices.ContainsFunc(must(w.admin.DescribeTopicConfigs(w.Context(), w.out))[0].Configs,
			func(c kadm.Config) bool { return c.Key == name && c.MaybeValue() == value }))
	})
}

// deleting keeps its keys in rows that have its name as their value.
func deleting(name string) sqlsink.Config[string, string] {
	return sqlsink.Config[string, string]{Name: name, Statement: "INSERT INTO copies (k, v) VALUES ($1, $2)",
		Args:   func(r record) []any { return []any{r.Key, name} },
		Delete: "DELETE FROM copies WHERE k = $1 AND v = $2", DeleteArgs: func(k string) []any { return []any{k, name} }}
}

// nextRecord returns the first offset from an offset on that still has a record.
func (w *world) nextRecord(partition int32, from int64) int64 {
	cl := w.newClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{w.out: {partition: kgo.NewOffset().At(from)}}))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
	defer cancel()
	records, err := kafka.ReadAtLeast(ctx, cl, 1)
	w.ok(err)
	return records[0].Offset
}

// hasPassedTail waits until both partitions have no lag, after their ends were measured.
func (w *world) hasPassedTail(app *kolk.App) {
	w.Helper()
	const lag = "kolk_sink_lag_records"
	w.await("true", func() string { return fmt.Sprint(regexp.MustCompile(`^0 [1-9]`).MatchString(metric(app, lag))) })
	w.measures(app, lag, "0 0")
}

// Partition 0 gets a record after its tombstone, and partition 1 none that is committed. The broker
// in memory compacts when it is told to.
func compaction(w *world) {
	broker := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, w.name+".in", w.out, w.name+".other")))
	w.Cleanup(broker.Close)
	w.config.Brokers = broker.ListenAddrs()
	w.admin = kadm.NewClient(w.newClient())
	start := func(name string) (*kolk.App, func()) { return w.start(deleting(name)) }
	has := func(name, keys string) {
		w.Helper()
		w.selects(keys, "SELECT k FROM copies WHERE v = '"+name+"' ORDER BY k")
	}
	w.configure("cleanup.policy", "compact")
	w.configure("delete.retention.ms", "1")
	w.send(0, "x=1", "a=1") // the partitions keep their beginnings
	w.send(1, "y=1", "b=1")
	for _, name := range []string{"late", "timely"} {
		_, stop := start(name)
		has(name, "a b x y")
		stop()
	}

	w.send(0, "a")
	w.send(1, "b")
	w.send(0, "c=1")
	open := w.newClient(kgo.TransactionalID(w.name), kgo.TransactionTimeout(10*time.Minute))
	w.ok(open.BeginTransaction())
	w.ok(open.ProduceSync(w.Context(), w.records(1, "d=1")...).FirstErr())
	w.await("3 3", func() string {
		broker.Compact()
		return fmt.Sprint(w.nextRecord(0, 1), w.nextRecord(1, 1))
	})

	app, stop := start("late")
	w.notice(app, "deletes of "+w.out+"/0: compaction has removed records from offset 2")
	w.notice(app, "deletes of "+w.out+"/1: compaction has removed records from offset 2")
	has("late", "a b c x y")
	w.measures(app, "kolk_sink_lag_records", "0 0")
	stop()
	app, stop = start("late")
	w.notice(app, "deletes of "+w.out+"/0") // the next owner knows it too
	stop()

	w.configure("delete.retention.ms", "86400000") // no tombstone that has come since could be gone
	for name, keys := range map[string]string{"timely": "a b c x y", "new": "c x y"} {
		app, stop = start(name)
		has(name, keys)
		w.hasPassedTail(app)
		w.isQuiet(app, "deletes")
		stop()
	}
	w.ok(open.EndTransaction(w.Context(), kgo.TryAbort))
}

func figures(w *world) {
	b := topology.NewUnordered()
	b.Stream(topic(w.name + ".in")).To(topic(w.out))
	top := must(b.Build())
	config := w.config
	config.HTTP.Authorize = func(*http.Request) error { return nil }
	app := must(kolk.New(top, config))
	overview.Mount(app, top, config.HTTP, func(...string) string { return "" })
	w.sink(inserts()).Attach(app)
	get := func(path string, to any) {
		answer := httptest.NewRecorder()
		app.Handler().ServeHTTP(answer, httptest.NewRequest("GET", "http://localhost/kolk/api/v1/"+path, nil))
		if err := json.Unmarshal(answer.Body.Bytes(), to); err != nil {
			w.Fatalf("%s: %v: %s", path, err, answer.Body)
		}
	}
	w.background(app.Run)
	w.measures(app, "kolk_sink_rows_total", "0")
	w.send(0, "a=1", "b=2", "c=bad")
	skip := w.notice(app, "offset 2 cannot be written")
	w.send(0, "d=4", "e=5") // while the sink waits
	w.measures(app, "kolk_sink_lag_records", "3")
	w.measures(app, "kolk_sink_rows_total", "2")
	w.measures(app, "kolk_sink_notices", "1")
	for _, name := range []string{"kolk_sink_retries_total", "kolk_sink_lag_seconds"} {
		if got := metric(app, name); got == "0" || got == "" {
			w.Errorf("%s is %q", name, got)
		}
	}

	var picture overview.Topology
	var status struct {
		Nodes     map[string]overview.NodeStats
		Attention []overview.Attention
	}
	get("topology", &picture)
	get("status", &status)
	node := picture.Nodes[len(picture.Nodes)-1]
	if node.Kind != "database" || node.Sub == nil ||
		!slices.Contains(picture.Edges, overview.Edge{From: "topic:" + w.out, To: node.ID}) {
		w.Errorf("the page has the topology %+v", picture)
	}
	if n := status.Nodes[node.Name]; n.Records != 2 || n.Lag != 3 || n.LagUnknown ||
		!slices.ContainsFunc(status.Attention, func(a overview.Attention) bool { return a.Node == node.Name }) {
		w.Errorf("the page has the status %+v", status)
	}

	w.exec(skip)
	w.measures(app, "kolk_sink_rows_total", "4")
	for _, name := range []string{"kolk_sink_lag_records", "kolk_sink_lag_seconds", "kolk_sink_notices"} {
		w.measures(app, name, "0")
	}
}
