package simulator

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// database knows only the statements of a SQL sink that has found no dialect, and appendRow. It
// stands in for a server because those have no virtual time. Of two transactions that move one
// offset, the second fails at its commit.
type database struct {
	mu          sync.Mutex
	offsets     map[string]offsetRow // by partition
	rows        map[string][]string  // by key
	downUntil   time.Time
	lostAnswers int
}

type offsetRow struct{ topicID, next string }

// appendRow takes a key and a text.
const appendRow = "APPEND"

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
	return maps.Clone(d.rows)
}

// connection is a driver.Connector, a driver.Conn and a driver.Tx.
type connection struct {
	*database
	isKilled *atomic.Bool

	// These are the changes of the open transaction.
	partition string
	from, to  offsetRow
	added     [][2]string
}

func (c *connection) Connect(context.Context) (driver.Conn, error) {
	return &connection{database: c.database, isKilled: c.isKilled}, nil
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
		if text == appendRow {
			c.added, changed = append(c.added, [2]string{args[0].Value.(string), args[1].Value.(string)}), 1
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

func (c *connection) QueryContext(_ context.Context, text string, _ []driver.NamedValue) (driver.Rows, error) {
	var found offsetRow
	err := c.use(func() error {
		m := selectOffset.FindStringSubmatch(text)
		if m == nil {
			return fmt.Errorf("cannot execute %s", text)
		}
		found = c.offsets[m[1]]
		return nil
	})
	return &found, err
}

func (r *offsetRow) Columns() []string { return []string{"topic_id", "next_offset"} }
func (r *offsetRow) Close() error      { return nil }

// Next gives the row once, unless it is empty.
func (r *offsetRow) Next(to []driver.Value) (err error) {
	if *r == (offsetRow{}) {
		return io.EOF
	}
	to[0] = r.topicID
	to[1], err = strconv.ParseInt(r.next, 10, 64)
	*r = offsetRow{}
	return err
}
