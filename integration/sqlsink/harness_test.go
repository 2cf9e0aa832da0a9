//go:build unix

package sqlsink

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "instance" {
		panic(runInstance(os.Args[2], os.Args[3], os.Args[4], os.Args[5], os.Args[6]))
	}
	kafka.Main(m)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type record = processor.Record[string, string]

func topic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String(), serde.String())
}

// inserts writes to a table without a unique key.
func inserts() sqlsink.Config[string, string] {
	return sqlsink.Config[string, string]{Name: "rows", Statement: "INSERT INTO copies (k, v) VALUES ($1, $2)",
		Args: func(r record) []any { return []any{r.Key, r.Value} }, Timeout: 3 * time.Second}
}

// copier returns an App that copies one topic to another.
func copier(c kolk.Config, from, to string) *kolk.App {
	b := topology.NewUnordered()
	b.Stream(topic(from)).To(topic(to))
	c.Workers, c.SessionTimeout = 1, 6*time.Second
	return must(kolk.New(must(b.Build()), c))
}

// world has a schema with the table "copies", and the topics in, out and other.
type world struct {
	*testing.T
	server
	name, out, url string
	config         kolk.Config
	db             *sql.DB
	client         *kgo.Client
	admin          *kadm.Client
	log            journal
}

// journal keeps what is logged.
type journal struct {
	mu   sync.Mutex
	text []byte
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.text = append(j.text, b...)
	return len(b), nil
}

func (j *journal) has(words string) bool { return j.count(words) > 0 }

func (j *journal) count(words string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Count(string(j.text), words)
}

func (w *world) logs(words string) {
	w.Helper()
	w.await(words+": true", func() string { return fmt.Sprint(words, ": ", w.log.has(words)) })
}

func newWorld(t *testing.T, s server, partitions int32) *world {
	c := kafka.Shared(t)
	name := c.Name(t)
	w := &world{T: t, server: s, name: name, out: name + ".out",
		client: c.Client(t), config: kolk.Config{Application: name, Brokers: c.Seeds()}}
	w.config.Logger = slog.New(slog.NewTextHandler(io.MultiWriter(t.Output(), &w.log),
		&slog.HandlerOptions{Level: slog.LevelWarn}))
	w.config.SharedOutputs = []string{name + ".other"} // or a test could not start a second application
	w.admin = kadm.NewClient(w.client)
	w.ok(c.CreateTopics(t.Context(), partitions, name+".in", w.out, name+".other"))
	w.useSchema("a")
	return w
}

// useSchema makes w.db a new schema.
func (w *world) useSchema(prefix string) {
	w.url = w.newSchema(prefix + w.name[len(w.name)-8:])
	w.db = w.open(w.url)
	for _, statement := range w.create {
		w.exec(statement)
	}
}

func (w *world) open(url string) *sql.DB {
	db := must(sql.Open(w.driver, url))
	w.Cleanup(func() { db.Close() })
	return db
}

func (w *world) ok(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) exec(statement string) {
	w.Helper()
	_, err := w.db.Exec(statement)
	w.ok(err)
}

// background calls run until stop, or the end of the test.
func (w *world) background(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(w.Context())
	ended := make(chan error)
	go func() { ended <- run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		w.ok(<-ended)
	})
	w.Cleanup(stop)
	return stop
}

func (w *world) sink(c sqlsink.Config[string, string]) *sqlsink.Sink {
	return newSink(w.driver, w.db, w.out, c)
}

// start runs a sink beside an App that does not use its topic.
func (w *world) start(c sqlsink.Config[string, string]) (app *kolk.App, stop func()) {
	app = copier(w.config, w.name+".in", w.name+".other")
	w.sink(c).Attach(app)
	return app, w.background(app.Run)
}

// records makes a record of each key=value, and a tombstone of a key alone.
func (w *world) records(partition int32, pairs ...string) (all []*kgo.Record) {
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		r := &kgo.Record{Topic: w.out, Partition: partition, Key: []byte(key)}
		if ok {
			r.Value = []byte(value)
		}
		all = append(all, r)
	}
	return all
}

// send uses a new client, which knows the topic as it is now.
func (w *world) send(partition int32, pairs ...string) {
	w.ok(w.newClient().ProduceSync(w.Context(), w.records(partition, pairs...)...).FirstErr())
}

func (w *world) newClient(opts ...kgo.Opt) *kgo.Client {
	cl := must(kgo.NewClient(append(opts, kgo.SeedBrokers(w.config.Brokers...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...))
	w.Cleanup(cl.Close)
	return cl
}

func (w *world) await(want string, got func() string) {
	w.Helper()
	equal := wait.For{What: fmt.Sprintf("%q", want), Limit: 2 * time.Minute, Every: 50 * time.Millisecond}
	equal.Require(w, func() error {
		if last := got(); last != want {
			return fmt.Errorf("got %q", last)
		}
		return nil
	})
}

// query returns the rows with spaces between them, or the error.
func (w *world) query(query, betweenColumns string) string {
	rows, err := w.db.Query(query)
	if err != nil {
		return err.Error()
	}
	defer rows.Close()
	var all []string
	for rows.Next() {
		values := make([]string, len(must(rows.Columns())))
		var to []any
		for i := range values {
			to = append(to, &values[i])
		}
		if err := rows.Scan(to...); err != nil {
			return err.Error()
		}
		all = append(all, strings.Join(values, betweenColumns))
	}
	if err := rows.Err(); err != nil {
		return err.Error()
	}
	return strings.Join(all, " ")
}

func (w *world) selects(want, query string) {
	w.Helper()
	w.await(want, func() string { return w.query(query, " ") })
}

func (w *world) hasRows(want string) {
	w.Helper()
	w.await(want, func() string { return w.query("SELECT k, v FROM copies ORDER BY n", "=") })
}

func (w *world) hasMembers(n int) {
	w.Helper()
	group := w.name + "-sqlsink-rows"
	w.await(fmt.Sprint(n, " Stable"), func() string {
		groups, _ := w.admin.DescribeGroups(w.Context(), group)
		return fmt.Sprint(len(groups[group].Members), " ", groups[group].State)
	})
}

// metric returns the values of a metric's series, with spaces between them.
func metric(app *kolk.App, name string) string {
	var values []any
	for _, f := range app.Metrics().Families {
		for _, s := range f.Series {
			if f.Name == name {
				values = append(values, s.Value)
			}
		}
	}
	return fmt.Sprint(values...)
}

func (w *world) measures(app *kolk.App, name, want string) {
	w.Helper()
	w.await(want, func() string { return metric(app, name) })
}

// allNotices includes those of severity info.
func allNotices(app *kolk.App) []kolk.Notice {
	all := app.Health().Notices
	for _, n := range host.Of(app).Snapshot().Infos {
		all = append(all, kolk.Notice{Subject: n.Subject, Problem: n.Problem, Remedy: n.Remedy})
	}
	return all
}

// awaitNotice waits for a notice with these words.
func (w *world) awaitNotice(app *kolk.App, words string) (found kolk.Notice) {
	w.Helper()
	w.await(words, func() string {
		notices := allNotices(app)
		for _, found = range notices {
			if strings.Contains(found.Subject+": "+found.Problem, words) {
				return words
			}
		}
		return fmt.Sprint(notices)
	})
	return found
}

// notice waits for a notice with these words, and returns the statement of its remedy.
func (w *world) notice(app *kolk.App, words string) (statement string) {
	w.Helper()
	_, statement, _ = strings.Cut(w.awaitNotice(app, words).Remedy, "run: ")
	return statement
}

// isQuiet fails if a notice has these words in its subject now.
func (w *world) isQuiet(app *kolk.App, words string) {
	w.Helper()
	for _, n := range allNotices(app) {
		if strings.Contains(n.Subject, words) {
			w.Errorf("there is the notice %q", n)
		}
	}
}

func (w *world) recovers(app *kolk.App) {
	w.Helper()
	w.await("", func() string {
		for _, n := range allNotices(app) {
			if strings.HasPrefix(n.Subject, "sink") {
				return n.Problem
			}
		}
		return ""
	})
}
