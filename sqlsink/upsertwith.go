package sqlsink

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/topology"
)

// UpsertConfig describes the table of UpsertWith.
type UpsertConfig struct {
	// Table is required, and must exist. It may be given as schema.table. All names are quoted.
	Table string
	// Key lists the columns of the table's primary or unique key. It is required. A column takes the
	// part of the record's key with its name: a field, "window_start" or "window_end" of a window.Key,
	// or "slot" of a topology.Slot. One other name takes the key itself, if that has no fields. The
	// columns must cover the key. A field of the value with the name of a key column is not written.
	//
	// A struct key must have no nested structs or omitted fields. A protobuf.Key is one column of
	// JSON.
	Key []string

	// KeyFromValue lets a key column take the value's field of its name, unless the record's key has
	// such a part. Use it for events that carry their own id. A tombstone is then a failed record.
	KeyFromValue bool
	// NoSessions declares that the keys of window.JSONKeySerde are not sessions, so Key needs only one
	// of "window_start" and "window_end". Two sessions of a key may share either bound.
	NoSessions bool

	// Name is as in Config. Empty means that the sink is named after the table.
	Name string
	// OffsetsTable is as in Config.
	OffsetsTable string
	// Timeout is as in Config.
	Timeout time.Duration
}

// UpsertWith returns a sink that keeps a row for each key of a topic, in PostgreSQL, MariaDB or
// SQLite. A record inserts or updates its row. A tombstone or a nil pointer deletes it. UpsertWith
// checks names and types, and does no I/O.
//
// The sink waits while the table or its unique key is missing. In MariaDB it also refuses other
// unique keys that could match the wrong row. A record with a null key column fails. Expect
// tombstones from sessions and filtered tables, and from any table after state erase or a backfill.
//
// In PostgreSQL and MariaDB, consecutive records with different keys share a statement, where that
// gives the same rows. No update is left out, and a row trigger sees each of them, but the rows of
// one statement get the same statement_timestamp() or NOW(6). In PostgreSQL, each record needs its
// own statement if the table is a view, or has an AFTER or statement trigger or a foreign key to
// itself. The same holds if a default, trigger, constraint or policy calls a function of yours that
// is STABLE, or VOLATILE with LANGUAGE sql. You may change the type of a column while the sink
// runs.
//
// Each exported field of V is a column, also those of embedded structs. Its name is that of its
// db tag, or of its json tag, or else its own in snake case. The name "-" leaves it out. A V that
// is no struct is the column "value". Nil pointers are NULL. Nested structs, slices and maps are
// JSON.
//
// A []byte is binary, a [16]byte the text of a UUID, a *big.Rat a decimal, and a time.Duration an
// integer of nanoseconds. A driver.Valuer or a TextMarshaler is what its method returns. In
// PostgreSQL, a slice also fills an array, and a time.Duration an interval, to the microsecond.
// There and in MariaDB, a time.Duration fills a time of day, and Protobuf's Timestamp a timestamp
// or a date.
//
// A Protobuf wrapper such as StringValue is written as JSON even to a text column, and a Protobuf
// enum as its number. To convert them, use New.
//
// A time.Time is written in UTC, and in SQLite as text such as "2026-03-01 09:00:00+00:00". If the
// address of MariaDB has loc, a DATETIME gets that zone, and the second pass of an hour that it
// repeats fails. A statement that writes a time to a TIMESTAMP runs in UTC, with its defaults and
// triggers. A date column gets a midnight as its own day, and any other time as its date in UTC.
//
// A record fails if a column would change its value, whatever the sql_mode: a fraction in an
// integer, an integer that a float cannot hold, a NaN where there is none, or spaces that CHAR
// would drop. Outside the key, a column may round a time, and a fraction unless it has the scale 0.
//
// A key must arrive whole, except that times are cut to microseconds. So a date in the key needs a
// midnight that has the same day in UTC. A record also fails if a collation gives its key the row
// of another key, and a tombstone leaves such a row alone. Different spellings of one UUID or of
// one decimal number are one key.
//
// The bounds of window.SessionKeySerde may be rounded to whole seconds. Prefer a precision of 3: if
// two sessions of a key then have the same bounds, the sink tells them apart only from its memory.
//
// A float32 keeps its decimal digits. If a struct's MarshalJSON gives a string, only a JSON column
// gets the quotes. In MariaDB and SQLite, that includes text with a json_valid check. A struct that
// embeds time.Time is RFC 3339 in a text column, and keeps its own day in a date column of
// PostgreSQL or MariaDB.
func UpsertWith[K comparable, V any](db *sql.DB, t topology.Topic[K, V], c UpsertConfig) (*Sink, error) {
	s, err := upsertSink(db, t, c)
	if err != nil {
		return nil, err
	}
	if u := s.upsert; u.missingBound != "" && u.keyOfValue == "" {
		return nil, fmt.Errorf("sqlsink: upsert of topic %s into table %q: two sessions could share a row; %s",
			t.Name(), c.Table, u.boundRemedy())
	}
	return s, nil
}

func upsertSink[K comparable, V any](db *sql.DB, t topology.Topic[K, V], c UpsertConfig) (*Sink, error) {
	u, err := newUpsert(reflect.TypeFor[K](), reflect.TypeFor[V](), c)
	if err != nil {
		return nil, fmt.Errorf("sqlsink: upsert of topic %s into table %q: %w", t.Name(), c.Table, err)
	}
	tail := engine.TopicCodecsOf(t).Tail
	u.missingBound = c.missingBound(reflect.TypeFor[K](), tail)
	u.hasSessions = tail == span.TailOf(span.SessionTail{}) && mayBeSession(reflect.TypeFor[K](), tail) &&
		u.missingBound == ""
	s := &Sink{db: db, name: cmp.Or(c.Name, nameFor(c.Table)), topic: t.Name(), table: c.OffsetsTable,
		timeout: c.Timeout, upsert: u, takesTombstones: u.keyOfValue == ""}
	s.statement = func(d dialect, r *kgo.Record) (string, []any, error) {
		key, value, err := t.Decode(r)
		if err != nil && !errors.Is(err, topology.ErrNullValue) {
			return "", nil, err
		}
		return u.statement(d, r, &key, &value)
	}
	return s.complete()
}

// missingBound returns a column that the tombstone of a session would need, or "". Its parameters
// are those of mayBeSession.
func (c UpsertConfig) missingBound(key reflect.Type, tail int) string {
	isDeclared := c.NoSessions && tail != span.TailOf(span.SessionTail{})
	if isDeclared || !mayBeSession(key, tail) {
		return ""
	}
	for _, bound := range []string{"window_end", "window_start"} {
		if !slices.Contains(c.Key, bound) {
			return bound
		}
	}
	return ""
}

func (u *upsert) boundRemedy() string {
	return "for sessions, add " + u.missingBound + " to the table's key and to the key columns; " +
		"for other windows, use sqlsink.UpsertWith with NoSessions"
}
