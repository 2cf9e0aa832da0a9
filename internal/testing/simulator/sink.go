//go:build scenarios

package simulator

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/sqlsink"
	"github.com/kolkstreams/kolk/topology"
)

// A history with this move copies an output to a database. That must get each record once, whatever
// commands do to the application meanwhile.
const sinkMove = "database"

// hitDatabase takes the database away, or loses the answers to its next commits.
func (s *run) hitDatabase(r *rand.Rand) {
	d, n := upTo(r, time.Second, 20*time.Second), r.IntN(4)
	if n > 0 {
		d = 0
	}
	s.tell("the database is down for %v, and loses the answers to %d commits", d, n)
	s.database.hit(d, n)
	s.lastly(s.checkSink)
}

func (s *run) sunkTopic() string { return s.topics(isOutput)[0] }

// usesUpsert chooses between a sink of sqlsink.Upsert and one with a statement of its own.
// Upsert rightly stops at a record without a key.
func (h *History) usesUpsert() bool { return h.Seed%2 == 0 && !h.Case.HasNullKeys() }

// attachSink returns the connections of an instance, which the caller must close.
func (s *run) attachSink(a *kolk.App, in *process) *sql.DB {
	db := sql.OpenDB(&connection{database: &s.database, isKilled: &in.isKilled, isSQLite: s.usesUpsert()})
	if sink, err := s.newSink(db); s.check(err) {
		sink.Attach(a)
	}
	return db
}

func (s *run) newSink(db *sql.DB) (*sqlsink.Sink, error) {
	topic := topology.NewTopic(s.sunkTopic(), serde.String(), serde.Optional(serde.Bytes()))
	if s.usesUpsert() {
		return sqlsink.Upsert(db, topic, "copy", "k")
	}
	return sqlsink.New(db, topic, sqlsink.Config[string, *[]byte]{Name: "copy", Statement: appendRow,
		Args: func(r processor.Record[string, *[]byte]) []any {
			row := &kgo.Record{Timestamp: r.Time}
			if r.Value != nil {
				row.Value = *r.Value
			}
			return []any{r.Key, s.rowText(row)}
		}})
}

// rowText is what the database must note for a record.
func (s *run) rowText(r *kgo.Record) string {
	switch {
	case !s.usesUpsert():
		return fmt.Sprintf("%x@%d", r.Value, r.Timestamp.UnixMilli())
	case r.Value == nil:
		return deleted
	}
	return fmt.Sprintf("%x", r.Value)
}

// checkSink waits until the database has the records of each key, in their order.
func (s *run) checkSink() error {
	for end := time.Now().Add(recovery); s.ctx.Err() == nil; s.sleep(10 * time.Second) {
		got := s.database.allRows() // first, so that it has none that the topic lacks
		records, err := s.readAll([]string{s.sunkTopic()})
		if err != nil {
			return err
		}
		want := make(map[string][]string)
		for _, r := range records {
			want[string(r.Key)] = append(want[string(r.Key)], s.rowText(r))
		}
		// Records without a key are in several partitions, and so have no order.
		got[""], want[""] = slices.Sorted(slices.Values(got[""])), slices.Sorted(slices.Values(want[""]))
		for key, rows := range got {
			if len(rows) > len(want[key]) {
				return fmt.Errorf("for key %q the database has %v, want %v", key, rows, want[key])
			}
		}
		for key, rows := range want {
			if !slices.Equal(got[key], rows) {
				err = fmt.Errorf("for key %q the database has %v, want %v", key, got[key], rows)
			}
		}
		if err == nil || time.Now().After(end) {
			return err
		}
	}
	return nil
}
