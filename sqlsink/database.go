package sqlsink

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// The sink's own statements have no placeholders, because those differ between drivers. Their
// values are numbers, and names that have been checked.

const (
	columns = "(sink VARCHAR(100) NOT NULL, topic VARCHAR(249) NOT NULL, topic_partition INTEGER NOT NULL, " +
		"topic_id VARCHAR(32) NOT NULL, next_offset BIGINT NOT NULL, PRIMARY KEY (sink, topic, topic_partition))"
	// mysqlOptions replace defaults that may lack transactions, and that ignore the case of letters.
	mysqlOptions = " ENGINE = InnoDB CHARACTER SET ascii COLLATE ascii_bin"
)

// position is how far a partition is written.
type position struct {
	topicID string
	next    int64
}

// row is a row of the table of offsets. Its names may differ in case from those asked for.
type row struct {
	position
	sink, topic string
}

var topicID = regexp.MustCompile(`^[0-9a-f]*$`)

func (m *member) whereSink() string {
	return fmt.Sprintf("WHERE sink = '%s' AND topic = '%s'", m.name, m.topic)
}

func (m *member) where(index int32) string {
	return fmt.Sprintf("%s AND topic_partition = %d", m.whereSink(), index)
}

// move returns the statement that sets the position, unless somebody else has moved it.
func (p *partition) move(from, to position) string {
	return fmt.Sprintf("UPDATE %s SET topic_id = '%s', next_offset = %d %s AND topic_id = '%s' AND next_offset = %d",
		p.table, to.topicID, to.next, p.where(p.index), from.topicID, from.next)
}

var errTimeout = errors.New("the database took longer than Config.Timeout")

// withTurn limits how many use the database at a time, and for how long.
func (m *member) withTurn(ctx context.Context, isAlone bool, use func(context.Context) error) error {
	return m.inTurn(ctx, isAlone, func(ctx context.Context) error { return m.inTime(ctx, use) })
}

// inTurn waits for a turn. Those that are alone wait for each other. In SQLite all are: there a
// writer makes even readers fail.
func (m *member) inTurn(ctx context.Context, isAlone bool, use func(context.Context) error) error {
	queues := []chan struct{}{m.alone, m.turns}
	if !isAlone && m.dialect() != sqlite {
		queues = queues[1:]
	}
	for _, queue := range queues {
		select {
		case queue <- struct{}{}:
			defer func() { <-queue }()
		case <-ctx.Done():
		}
		if ctx.Err() != nil { // also if a turn was free
			return ctx.Err()
		}
	}
	return use(ctx)
}

func (m *member) inTime(ctx context.Context, use func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, m.timeout, errTimeout)
	defer cancel()
	err := use(ctx)
	if err != nil && context.Cause(ctx) == errTimeout {
		return fmt.Errorf("%w, %v: %w", errTimeout, m.timeout, err)
	}
	return err
}

// read returns the row of a partition, or sql.ErrNoRows. It creates the table if that is missing.
func (m *member) read(ctx context.Context, index int32) (row, error) {
	unanswered := m.findDialect(ctx)
	r := row{sink: m.name, topic: m.topic}
	names, to, options := "topic_id, next_offset", []any{&r.topicID, &r.next}, ""
	if m.dialect() == mysql {
		names, to, options = names+", sink, topic", append(to, &r.sink, &r.topic), mysqlOptions
	}
	read := func() error {
		return m.db.QueryRowContext(ctx, "SELECT "+names+" FROM "+m.table+" "+m.where(index)).Scan(to...)
	}
	err := read()
	hasFailed := err != nil && !errors.Is(err, sql.ErrNoRows)
	switch {
	case hasFailed && m.db.PingContext(ctx) != nil:
		m.unansweredAt.Store(nil) // an outage is no refusal
	case unanswered != nil:
		err = fmt.Errorf("ask for the kind of database: %w", unanswered)
	case hasFailed: // another writer may be first to create it, so the next read decides
		_, refusal := m.db.ExecContext(ctx, "CREATE TABLE "+m.table+" "+columns+options)
		if err = read(); err != nil && refusal != nil {
			err = fmt.Errorf("%w; create the table: %w", err, refusal)
		}
	}
	if err == nil && !topicID.MatchString(r.topicID) {
		err = fmt.Errorf("topic_id is %q instead of hexadecimal digits", r.topicID)
	}
	return r, err
}

// readAll returns the offsets of those partitions that have a row, and maybe of others.
func (m *member) readAll(ctx context.Context, indexes []int32) (map[int32]int64, error) {
	all := make(map[int32]int64)
	atOnce := func(ctx context.Context) error {
		rows, err := m.db.QueryContext(ctx, "SELECT topic_partition, next_offset FROM "+m.table+" "+m.whereSink())
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			var index int32
			var next int64
			if err := rows.Scan(&index, &next); err != nil {
				return err
			}
			all[index] = next
		}
		return rows.Err()
	}
	if len(indexes) == 0 || m.dialect() != unknown && m.withTurn(ctx, false, atOnce) == nil {
		return all, nil
	}
	for _, index := range indexes { // read finds the dialect, and creates the table
		err := m.withTurn(ctx, false, func(ctx context.Context) error {
			r, err := m.read(ctx, index)
			if err == nil {
				all[index] = r.next
			}
			return err
		})
		if err != nil && !errors.Is(err, sql.ErrNoRows) {
			return nil, err
		}
	}
	return all, nil
}

// load reads the partition's row. A new partition begins at first.
func (p *partition) load(ctx context.Context, first position) (r row, isNew bool, err error) {
	r, err = p.read(ctx, p.index)
	if isNew = errors.Is(err, sql.ErrNoRows); isNew {
		_, refusal := p.db.ExecContext(ctx, fmt.Sprintf(
			"INSERT INTO %s (sink, topic, topic_partition, topic_id, next_offset) VALUES ('%s', '%s', %d, '%s', %d)",
			p.table, p.name, p.topic, p.index, first.topicID, first.next))
		if r, err = p.read(ctx, p.index); err != nil && refusal != nil {
			err = refusal
		}
	}
	if err != nil {
		return r, false, fmt.Errorf("read the offset from table %s: %w", p.table, err)
	}
	return r, isNew, p.checkOffsetsTable(ctx)
}

var errFenced = errors.New("another writer may have moved it")

// lock moves the offset before any row is written. Of two writers, the second waits here, and then
// finds that it is fenced.
//
// After a deadlock, a writer first locks the offsets of all partitions. Every transaction of the
// sink begins with one of them, so none runs beside it, in any process.
func (p *partition) lock(ctx context.Context, tx *sql.Tx, to position) error {
	var first []string
	if p.dialect() == postgres { // the context of a frozen process does not end
		first = append(first, fmt.Sprint("SET LOCAL idle_in_transaction_session_timeout = ", p.timeout.Milliseconds()))
	}
	if p.locksTable() {
		first = append(first, p.types.lockStatement(p.upsert)...)
	}
	needsAll := p.conflicts.needLock() && (p.dialect() == postgres || p.dialect() == mysql)
	if needsAll {
		first = append(first,
			"SELECT topic_partition FROM "+p.table+" "+p.whereSink()+" ORDER BY topic_partition FOR UPDATE")
	}
	if p.locksTable() && !needsAll { // one round trip, which makes up for that of the types
		result, err := tx.ExecContext(ctx, strings.Join(append(first, p.move(p.at, to)), "; "))
		if err != nil {
			return p.lockFailed(err)
		}
		return p.checkMove(result, nil, p.at)
	}
	for _, statement := range first {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			if _, state := codesOf(err); state == "40001" && p.dialect() == postgres {
				p.conflicts.giveUpLock()
			}
			return p.lockFailed(err)
		}
	}
	return p.update(ctx, tx, p.at, to)
}

func (p *partition) lockFailed(err error) error {
	if !p.locksTable() {
		return fmt.Errorf("lock the offsets in table %s: %w", p.table, err)
	}
	return fmt.Errorf("lock table %s and the offset in table %s: %w", p.upsert.table, p.table, p.types.lockFailed(err))
}

// expect locks the offset in MySQL, and returns an error unless it is at a position.
func (p *partition) expect(ctx context.Context, tx session, want position) error {
	var at position
	err := tx.QueryRowContext(ctx, "SELECT topic_id, next_offset FROM "+p.table+" "+p.where(p.index)+" FOR UPDATE").
		Scan(&at.topicID, &at.next)
	if err == nil && at != want {
		err = fmt.Errorf("it is %d instead of %d: %w", at.next, want.next, errFenced)
	}
	if err != nil {
		return fmt.Errorf("read the offset from table %s: %w", p.table, err)
	}
	return nil
}

// session is a transaction or a connection.
type session interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
	QueryRowContext(context.Context, string, ...any) *sql.Row
}

func (p *partition) update(ctx context.Context, tx session, from, to position) error {
	result, err := tx.ExecContext(ctx, p.move(from, to))
	return p.checkMove(result, err, from)
}

// checkMove takes the outcome of the statement of move.
func (p *partition) checkMove(result sql.Result, err error, from position) error {
	var n int64
	if err == nil {
		n, err = result.RowsAffected()
	}
	if err == nil && n != 1 {
		err = fmt.Errorf("%d rows have offset %d: %w", n, from.next, errFenced)
	}
	if err != nil {
		return fmt.Errorf("update the offset in table %s: %w", p.table, err)
	}
	return nil
}
