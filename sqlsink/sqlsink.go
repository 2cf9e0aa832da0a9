// Package sqlsink writes a topic to a database of database/sql, exactly once. UpsertWith derives
// the statements from the topic's types, and New takes your own.
//
// Rows and offsets are written in one transaction of the database. A transaction moves the offset
// only from the value that its writer has read, so a frozen process cannot write a record twice
// when it wakes up. Records of aborted Kafka transactions are not read. New partitions are read
// from their beginning, and a key that moves to one loses its order. After an error, the sink tries
// again within 5 seconds.
//
// The sink is tested on PostgreSQL 15 with pgx, also behind pgbouncer 1.18 in transaction mode, on
// MariaDB 10.11 with go-sql-driver/mysql, and on SQLite with mattn/go-sqlite3. MySQL is treated
// like MariaDB, but is not tested. Other databases need transactions and New, and get standard SQL.
// docs/sql-sink.md shows how to set a database up.
//
// # Speed and locks
//
// Each transaction has records of one partition. If each record needs its own statement, as with
// New, the round trip to the database limits the rate of a partition. In MariaDB,
// interpolateParams=true saves one round trip for each statement. SQLite runs one transaction at a
// time.
//
// In a backlog, a sink takes about 50 MiB of memory and a Kafka client for each of its partitions,
// on top of kolk.Config.Memory.
//
// A frozen process holds its partition's lock until Config.Timeout in PostgreSQL, until
// idle_transaction_timeout in MariaDB, or else until its connection ends. In SQLite it blocks all
// partitions.
//
// Partitions that write the same rows can deadlock. The sink then writes one transaction at a time
// for up to ten minutes, during which a row that you have locked can stall all its instances. To
// avoid that, key the topic so that each row is written by one partition.
package sqlsink

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/topology"
)

// Config says how records become rows. Its functions are called by many goroutines, and may be
// called again for a record.
type Config[K comparable, V any] struct {
	// Name identifies the sink's offsets in the database. It is required. Under another name, the
	// topic is written again from its beginning. Sinks of one topic need different names, unless they
	// write the same rows to the same table.
	Name string

	// Statement is executed for each record, with the placeholders of your driver. It is required.
	Statement string
	// Args returns the parameters of Statement, or nil to leave the record out. It is required.
	Args func(processor.Record[K, V]) []any

	// Delete is executed for each tombstone. Without it, Args gets the tombstone if the topic's serde
	// is serde.Optional. Otherwise a tombstone is a failed record.
	Delete string
	// DeleteArgs returns the parameters of Delete, or nil to leave the tombstone out.
	DeleteArgs func(K) []any

	// OffsetsTable is created if it is missing. Sinks can share it. Empty means kolk_sink_offsets.
	OffsetsTable string
	// Timeout limits a transaction. In PostgreSQL, it also limits how long a frozen process keeps its
	// locks. Zero means 15 s.
	Timeout time.Duration
}

// Sink copies one topic. Several processes may run the same Sink: they share its partitions.
type Sink struct {
	db                 *sql.DB
	name, topic, table string
	timeout            time.Duration
	takesTombstones    bool
	statement          func(dialect, *kgo.Record) (query string, args []any, err error)
	upsert             *upsert  // nil if the statements are the user's
	queries            []string // Config.Statement and Config.Delete
	signature          signature
}

var tableName = regexp.MustCompile(`^[A-Za-z_]\w*(\.[A-Za-z_]\w*){0,2}$`)

// New checks the configuration, and does no I/O.
//
// The sink does not know the columns of Statement, so the database converts the arguments by its
// own rules. PostgreSQL gets a float as text, and so refuses a fraction for an integer.
//
// By default, pgx prepares a statement once for each connection, and keeps converting to the old
// type of a column: a time loses its hour in a column that was a date. So restart the service after
// you change a type, or add default_query_exec_mode=exec to the database's URL. In that mode, pass
// text as a string, because pgx takes any []byte for a bytea.
func New[K comparable, V any](db *sql.DB, t topology.Topic[K, V], c Config[K, V]) (*Sink, error) {
	s := &Sink{db: db, name: c.Name, topic: t.Name(), table: c.OffsetsTable, timeout: c.Timeout}
	s.statement = func(_ dialect, r *kgo.Record) (string, []any, error) { return c.statement(t, r) }
	s.queries = []string{c.Statement, c.Delete}
	_, _, err := t.Decode(new(kgo.Record))
	s.takesTombstones = c.Delete != "" || err == nil
	var faults []error
	if c.Statement == "" || c.Args == nil {
		faults = append(faults, errors.New("sqlsink: Config.Statement or Config.Args is missing; give both"))
	}
	if (c.Delete == "") != (c.DeleteArgs == nil) {
		faults = append(faults, errors.New("sqlsink: Config.Delete and Config.DeleteArgs go together; give both"))
	}
	return s.complete(faults...)
}

// complete sets the defaults, and checks what all sinks have.
func (s *Sink) complete(faults ...error) (*Sink, error) {
	s.table, s.timeout = cmp.Or(s.table, "kolk_sink_offsets"), cmp.Or(s.timeout, 15*time.Second)
	refuse := func(isWrong bool, problem string) {
		if isWrong {
			faults = append(faults, errors.New("sqlsink: "+problem))
		}
	}
	const letters = "; use letters, digits, '.', '_' and '-'"
	badName, badTopic := state.BadName(s.name, 100), state.BadName(s.topic, 249)
	refuse(s.db == nil, "the database is nil; give one from sql.Open")
	refuse(badName != "", "Config.Name: "+badName+letters+", at most 100")
	refuse(badTopic != "", "the topic: "+badTopic+letters)
	refuse(!tableName.MatchString(s.table), "Config.OffsetsTable is no plain name; give one such as shop.offsets")
	refuse(s.timeout < time.Second || s.timeout > time.Hour, "Config.Timeout is out of range; give 1s to 1h")
	if len(faults) > 0 {
		return nil, errors.Join(faults...)
	}
	s.signature = s.sign()
	return s, nil
}

func (c *Config[K, V]) statement(t topology.Topic[K, V], r *kgo.Record) (string, []any, error) {
	key, value, err := t.Decode(r)
	isTombstone := r.Value == nil || serde.IsNil(value) && lenient.WrapsNull(r.Value) // Args gets any other nil
	isNull := errors.Is(err, topology.ErrNullValue)
	switch {
	case err != nil && !isNull:
		return "", nil, err
	case isTombstone && c.Delete != "" && r.Key == nil:
		return "", nil, errors.New("it is a tombstone without a key")
	case isTombstone && c.Delete != "":
		return c.Delete, c.DeleteArgs(key), nil
	case isNull:
		return "", nil, errors.New("it is a tombstone, and the sink has no Config.Delete")
	}
	record := processor.Record[K, V]{Key: key, Value: value, Time: r.Timestamp.UTC(), NullKey: r.Key == nil}
	var headers []engine.Header
	for _, h := range r.Headers {
		headers = append(headers, engine.Header(h))
	}
	engine.SetHeaders(&record.Headers, headers)
	return c.Statement, c.Args(record), nil
}

// Attach makes the sink run as long as app.Run does, with the brokers and the log of app. Call it
// before Run, as in cli.Service.Setup. Problems become notices of app.Health, and never end the
// App. The App's metrics and its web UI include the sink. A second sink of the same name and topic
// gets a notice, and does not run.
//
// The lag in the command status and in the metrics kolk_sink_* is measured even while the sink
// waits. While a partition has no owner or no measurement, it is unknown or a lower bound, and
// never 0.
//
// The sink writes nothing under the command dev, nor in a dual run before its cut-over. The
// commands topics and doctor ignore sinks.
func (s *Sink) Attach(app *kolk.App) {
	inside := host.Of(app)
	m := newMember(s, inside.Settings(), func() bool {
		in := inside.Instance()
		return in != nil && in.Pauses().OwnsOutputs()
	})
	for _, other := range inside.Snapshot().Sinks {
		if other.Name == s.name && other.Topic == s.topic { // their group would divide the partitions
			m.warn(concern{ofGroup, "attached twice"}, notice.SinkRows,
				"two sinks of topic "+s.topic+" have this name, and only the first runs", rivalRemedy)
			return
		}
	}
	m.cfg.Observer.Sink(m.state)
	inside.Beside = append(inside.Beside, m.run)
	inside.SinkChecks = append(inside.SinkChecks, m.plan)
}

// Run runs the sink without an App until ctx ends. Of c it uses Application, Brokers, Kafka, Rack,
// SessionTimeout and the loggers. It returns an error only if c is wrong: problems are logged.
// It has no metrics.
func (s *Sink) Run(ctx context.Context, c kolk.Config) error {
	empty := new(topology.Topology)
	graph.SetGraph(empty, new(graph.Graph))
	c.SkipRecords, c.HTTP = nil, kolk.HTTP{}
	app, err := kolk.New(empty, c)
	if err != nil {
		return fmt.Errorf("sqlsink: %w", err)
	}
	newMember(s, host.Of(app).Settings(), func() bool { return true }).run(ctx)
	return nil
}
