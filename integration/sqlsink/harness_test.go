//go:build unix

package sqlsink

import (
	"context"
	"database/sql"
	"fmt"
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
	"github.com/kolkstreams/kolk/integration/postgres"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "instance" {
		panic(runInstance(os.Args[2], os.Args[3], os.Args[4], os.Args[5]))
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
	return sqlsink.Config[string, string]{Name: "rows", Statement: "INSERT INTO rows (k, v) VALUES ($1, $2)",
		Args: func(r record) []any { return []any{r.Key, r.Value} }, Timeout: 3 * time.Second}
}

// copier returns an App that copies one topic to another.
func copier(c kolk.Config, from, to string) *kolk.App {
	b := topology.New()
	b.Stream(topic(from)).To(topic(to))
	c.Workers, c.SessionTimeout = 1, 6*time.Second
	return must(kolk.New(must(b.Build()), c))
}

// world has a schema with the table "rows", and the topics in, out and other.
type world struct {
	*testing.T
	name, out, url string
	config         kolk.Config
	db             *sql.DB
	client         *kgo.Client
	admin          *kadm.Client
}

func newWorld(t *testing.T, server *postgres.Server, partitions int32) *world {
	c := kafka.Shared(t)
	name := c.Name(t)
	schema := "s" + name[len(name)-8:]
	w := &world{T: t, name: name, out: name + ".out", url: server.URL() + "&search_path=" + schema,
		client: c.Client(t), config: kolk.Config{Application: name, Brokers: c.Seeds(),
			Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))}}
	w.admin, w.db = kadm.NewClient(w.client), must(sql.Open("pgx", w.url))
	t.Cleanup(func() { w.db.Close() })
	w.ok(c.CreateTopics(t.Context(), partitions, name+".in", w.out, name+".other"))
	w.exec("CREATE SCHEMA " + schema + "; CREATE TABLE rows (n serial, k text, v text CHECK (v <> 'bad'))")
	return w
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

// start runs a sink beside an App that does not use its topic.
func (w *world) start(c sqlsink.Config[string, string]) (app *kolk.App, stop func()) {
	app = copier(w.config, w.name+".in", w.name+".other")
	must(sqlsink.New(w.db, topic(w.out), c)).Attach(app)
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
	cl := kafka.Shared(w).Client(w, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.ok(cl.ProduceSync(w.Context(), w.records(partition, pairs...)...).FirstErr())
}

func (w *world) await(want string, got func() string) {
	w.Helper()
	tick, limit := time.Tick(50*time.Millisecond), time.After(2*time.Minute)
	for last := got(); last != want; last = got() {
		select {
		case <-tick:
		case <-limit:
			w.Fatalf("got %q, want %q", last, want)
		}
	}
}

func (w *world) selects(want, query string) {
	w.Helper()
	w.await(want, func() (s string) {
		if err := w.db.QueryRow(query).Scan(&s); err != nil {
			return err.Error()
		}
		return s
	})
}

func (w *world) hasRows(want string) {
	w.Helper()
	w.selects(want, "SELECT string_agg(k || '=' || v, ' ' ORDER BY n) FROM rows")
}

// notice waits for a notice with these words, and returns the statement of its remedy.
func (w *world) notice(app *kolk.App, words string) (statement string) {
	w.Helper()
	w.await(words, func() string {
		notices := app.Health().Notices
		for _, n := range notices {
			if strings.Contains(n.Subject+": "+n.Problem, words) {
				_, statement, _ = strings.Cut(n.Remedy, "run: ")
				return words
			}
		}
		return fmt.Sprint(notices)
	})
	return statement
}

func (w *world) recovers(app *kolk.App) {
	w.Helper()
	w.await("", func() string {
		for _, n := range app.Health().Notices {
			if strings.HasPrefix(n.Subject, "sink") {
				return n.Problem
			}
		}
		return ""
	})
}
