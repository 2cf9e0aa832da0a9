package sqlsink_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"sync"
)

// printingDB lets an example run without a SQL driver in this module. It poses as PostgreSQL,
// keeps the offset of one partition, and prints the statements for records.
type printingDB struct {
	stopAt string // the offset whose commit calls stop
	stop   func()

	mu     sync.Mutex
	offset resultRow // topic_id and next_offset
}

var newOffset = regexp.MustCompile(`'([0-9a-f]*)', (?:next_offset = )?(\d+)(?:\)$| WHERE)`)

func (d *printingDB) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d *printingDB) Driver() driver.Driver                        { return nil }
func (d *printingDB) Prepare(string) (driver.Stmt, error)          { return nil, errors.ErrUnsupported }
func (d *printingDB) Begin() (driver.Tx, error)                    { return d, nil }
func (d *printingDB) Rollback() error                              { return nil }
func (d *printingDB) Close() error                                 { return nil }

func (d *printingDB) Commit() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.offset[1] == d.stopAt {
		d.stop()
	}
	return nil
}

func (d *printingDB) ExecContext(_ context.Context, text string, args []driver.NamedValue) (driver.Result, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m := newOffset.FindStringSubmatch(text); m != nil {
		d.offset = resultRow{m[1], m[2]}
	}
	var values []any
	for _, arg := range args {
		values = append(values, arg.Value)
	}
	if len(values) > 0 {
		text, _, _ = strings.Cut(text, " /*")
		fmt.Println(strings.Replace(text, " ON ", "\nON ", 1), values)
	}
	return driver.RowsAffected(1), nil
}

func (d *printingDB) QueryContext(_ context.Context, text string, _ []driver.NamedValue) (driver.Rows, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case text == "SELECT version()":
		return &resultRow{"PostgreSQL"}, nil
	case strings.HasPrefix(text, "SELECT ARRAY[pg_typeof("):
		return &resultRow{"{25,20}"}, nil
	case strings.HasPrefix(text, "WITH RECURSIVE steps"): // the types of the columns
		return new(resultRow), nil
	case strings.HasPrefix(text, "SELECT topic_id, next_offset "):
		return new(d.offset), nil
	}
	return nil, errors.ErrUnsupported
}

// resultRow is the only row of a result, or nil.
type resultRow []driver.Value

func (r *resultRow) Columns() []string { return make([]string, len(*r)) }
func (r *resultRow) Close() error      { return nil }

func (r *resultRow) Next(to []driver.Value) error {
	if *r == nil {
		return io.EOF
	}
	copy(to, *r)
	*r = nil
	return nil
}
