package sqlsink

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// refusing is a database whose connections answer each query with an error. They are lost with
// driver.ErrBadConn.
type refusing struct {
	driver.Conn
	answer func(query string) error
}

func (r refusing) Connect(context.Context) (driver.Conn, error) { return r, nil }
func (r refusing) Driver() driver.Driver                        { return nil }
func (r refusing) Close() error                                 { return nil }
func (r refusing) Prepare(query string) (driver.Stmt, error)    { return nil, r.answer(query) }

func memberOf(t *testing.T, answer func(query string) error) *member {
	db := sql.OpenDB(refusing{answer: answer})
	t.Cleanup(func() { db.Close() })
	return &member{Sink: &Sink{db: db, timeout: time.Minute}}
}

// stateError is an error of pgx.
type stateError string

func (e stateError) Error() string    { return "SQLSTATE " + string(e) }
func (e stateError) SQLState() string { return string(e) }

func TestOffsetIsNotReadWhileTheKindOfDatabaseIsOpen(t *testing.T) {
	for _, c := range []struct {
		name   string
		answer error // to the question for the version
		waits  bool
	}{
		{"lost", driver.ErrBadConn, true},
		{"canceled", stateError("57014"), true},
		{"out of memory", stateError("53200"), true},
		{"refused", stateError("42883"), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := memberOf(t, func(query string) error {
				switch {
				case query == "SELECT version()":
					return c.answer
				case strings.HasPrefix(query, "SELECT topic_id"):
					return sql.ErrNoRows
				}
				return errors.New("no such statement")
			})
			want := sql.ErrNoRows // at which a new partition begins
			if c.waits {
				want = c.answer
			}
			for attempt := range 3 {
				if _, err := m.read(t.Context(), 0); !errors.Is(err, want) {
					t.Errorf("%s, attempt %d: got %v, want %v", c.name, attempt, err, want)
				}
				<-time.After(2 * m.timeout)
			}
		})
	}
}
