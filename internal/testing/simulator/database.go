//go:build scenarios

package simulator

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"sync"
	"sync/atomic"
	"time"
)

// database knows only the statements below. It keeps all that a key has had, so that a repeated
// upsert shows too. It stands in for a server because those have no virtual time. Of two
// transactions that move one offset, the second fails at its commit.
type database struct {
	mu          sync.Mutex
	offsets     map[string]offsetRow // by partition
	rows        map[string][]string  // by key
	downUntil   time.Time
	lostAnswers int
}

type offsetRow struct{ topicID, next string }

const (
	appendRow = "APPEND" // takes a key and a text
	upsertRow = "INSERT INTO `copy` AS t (`k`, `value`) VALUES (?, ?) " +
		"ON CONFLICT (`k`) DO UPDATE SET `value` = excluded.`value`"
	deleteRow = "DELETE FROM `copy` WHERE `k` = ?"
	deleted   = "deleted" // is noted for deleteRow
)

var sqliteAnswers = map[string]oneRow{
	"SELECT sqlite_version()": {"3"}, "PRAGMA journal_mode": {"wal"},
	"SELECT coalesce(group_concat(sql), '') FROM `main`.`sqlite_master` " +
		"WHERE type IN ('table', 'index') AND tbl_name = ? COLLATE NOCASE": {"CREATE TABLE copy (k PRIMARY KEY, value)"},
	"SELECT `k`, `value` FROM `copy` WHERE 1 = 0": {nil, nil},
}

var (
	selectOffset = regexp.MustCompile(`^SELECT topic_id, next_offset .* topic_partition = (\d+)$`)
	insertOffset = regexp.MustCompile(`^INSERT .*, (\d+), '(\w*)', (\d+)\)$`)
	updateOffset = regexp.MustCompile(`^UPDATE .* SET topic_id = '(\w*)', next_offset = (\d+) .* ` +
		`topic_partition = (\d+) AND topic_id = '(\w*)' AND next_offset = (\d+)$`)
)

func (d *database) hit(downFor time.Duration, lostAnswers int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.downUntil, d.lostAnswers = time.Now().Add(downFor), lostAnswers
}

func (d *database) allRows() map[string][]string {
	d.mu.Lock()
	defer d.mu.Unlock()
	rows := make(map[string][]string)
	maps.Copy(rows, d.rows)
	return rows
}

// connection is a driver.Connector, a driver.Conn and a driver.Tx.
type connection struct {
	*database
	isKilled *atomic.Bool
	isSQLite bool // else the sink finds no dialect

	// These are the changes of the open transaction.
	partition string
	from, to  offsetRow
	added     [][2]string
}

func (c *connection) Connect(context.Context) (driver.Conn, error) {
	return &connection{database: c.database, isKilled: c.isKilled, isSQLite: c.isSQLite}, nil
}

func (c *connection) Driver() driver.Driver               { return nil }
func (c *connection) Prepare(string) (driver.Stmt, error) { return nil, errors.ErrUnsupported }
func (c *connection) Close() error                        { return nil }
func (c *connection) Rollback() error                     { return nil }

func (c *connection) Begin() (driver.Tx, error) {
	c.partition, c.added = "", nil
	return c, nil
}

// use calls f with the lock held, if the database can be reached.
func (c *connection) use(f func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isKilled.Load() || time.Now().Before(c.downUntil) {
		return errors.New("connection refused")
	}
	if c.offsets == nil {
		c.offsets, c.rows = make(map[string]offsetRow), make(map[string][]string)
	}
	return f()
}

func (c *connection) Commit() error {
	return c.use(func() error {
		if c.offsets[c.partition] != c.from {
			return errors.New("another transaction has changed the row")
		}
		c.offsets[c.partition] = c.to
		for _, row := range c.added {
			c.rows[row[0]] = append(c.rows[row[0]], row[1])
		}
		if c.lostAnswers--; c.lostAnswers >= 0 {
			return io.ErrUnexpectedEOF
		}
		return nil
	})
}

func (c *connection) ExecContext(_ context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	var changed driver.RowsAffected
	err := c.use(func() error {
		if row, ok := rowOf(text, args); ok {
			c.added, changed = append(c.added, [2]string{args[0].Value.(string), row}), 1
		} else if m := insertOffset.FindStringSubmatch(text); m != nil && c.offsets[m[1]] == (offsetRow{}) {
			c.offsets[m[1]], changed = offsetRow{m[2], m[3]}, 1
		} else if m = updateOffset.FindStringSubmatch(text); m == nil {
			return fmt.Errorf("cannot execute %s", text)
		} else if from := (offsetRow{m[4], m[5]}); c.offsets[m[3]] == from {
			c.partition, c.from, c.to, changed = m[3], from, offsetRow{m[1], m[2]}, 1
		}
		return nil
	})
	return changed, err
}

// rowOf returns what a statement for a record notes under its key.
func rowOf(text string, args []driver.NamedValue) (row string, ok bool) {
	switch text {
	case appendRow:
		return args[1].Value.(string), true
	case upsertRow:
		return fmt.Sprintf("%x", args[1].Value), true
	}
	return deleted, text == deleteRow
}

func (c *connection) QueryContext(_ context.Context, text string, _ []driver.NamedValue) (driver.Rows, error) {
	var found oneRow
	err := c.use(func() error {
		if answer, ok := sqliteAnswers[text]; ok && c.isSQLite {
			found = answer
		} else if m := selectOffset.FindStringSubmatch(text); m == nil {
			return fmt.Errorf("cannot execute %s", text)
		} else if row := c.offsets[m[1]]; row != (offsetRow{}) {
			found = oneRow{row.topicID, row.next}
		}
		return nil
	})
	return &found, err
}

// oneRow is the result of a query. It is nil if there is no row.
type oneRow []driver.Value

func (r *oneRow) Columns() []string { return make([]string, len(*r)) }
func (r *oneRow) Close() error      { return nil }

func (r *oneRow) Next(to []driver.Value) error {
	if *r == nil {
		return io.EOF
	}
	copy(to, *r)
	*r = nil
	return nil
}
