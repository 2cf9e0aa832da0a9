package sqlsink

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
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

func TestLostQuestionForTheVersionIsNoRefusal(t *testing.T) {
	m := memberOf(t, func(query string) error {
		if query == "SELECT version()" {
			return driver.ErrBadConn
		}
		return errors.New("no such statement")
	})
	if m.findDialect(t.Context()) == nil {
		t.Error("the database counts as one that has refused all questions")
	}
}

func TestEachQuestionHasItsOwnWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memberOf(t, func(string) error { return errors.New("Error 1064 (42000): no such statement") })
		m.waitsForAnswer()
		<-time.After(2 * m.timeout)
		if err := m.findDialect(t.Context()); err != nil || m.dialect() != mysql {
			t.Fatalf("the dialect is %d, and the error %v", m.dialect(), err)
		}
		if !m.waitsForAnswer() {
			t.Error("the question for the engine is given up at its first failure")
		}
	})
}
