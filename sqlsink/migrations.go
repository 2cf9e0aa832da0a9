package sqlsink

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A table may be altered while the sink runs. So each transaction of an upsert locks the table, and
// asks a cheap question whose answer changes with the types. Only then does it read those again.
//
// A prepared statement of PostgreSQL keeps the types that its parameters had at first, also after
// ALTER TABLE. So 19.99 would pass through an integer on its way to a column that is now numeric.
// Drivers and poolers find a prepared statement by its text. Therefore its text ends with a hash of
// the answer.
//
// The lock comes first. No migration can then commit between the question and the rows, and a text
// is only ever prepared with the types of its hash.

// tableTypes is what follows from the types of an upsert's columns.
type tableTypes struct {
	dialect  dialect
	query    string       // the question in PostgreSQL
	answer   string       // the last one; empty if the types must be read each time
	columns  []columnType // as those of the upsert
	compared []string     // the key columns whose bytes the statements compare
	session  mysqlSession
	isInUTC  bool // the statements set the zone of the session

	inserts       map[int]string // the statements so far, by their number of records
	remove        string         // the statement for a tombstone
	isLockRefused bool
}

// locksTable reports whether a transaction begins with LOCK TABLE.
func (m *member) locksTable() bool { return m.upsert != nil && m.dialect() == postgres }

// errLockRefused says to repeat a transaction without LOCK TABLE.
var errLockRefused = errors.New("LOCK TABLE is refused")

// lockStatement returns nothing if the server has refused it. The question for the types also keeps
// ALTER TABLE out, but it is second best. Its lock is weaker than that of a write, so it can
// deadlock with a migration that first creates an index. And above READ COMMITTED its snapshot is
// from before the wait, so a delete would find no row in a table that the migration has rewritten.
func (t *tableTypes) lockStatement(u *upsert) []string {
	if t.isLockRefused {
		return nil
	}
	return []string{"LOCK TABLE ONLY " + u.quotedTable(postgres) + " IN ROW EXCLUSIVE MODE"}
}

// lockFailed takes the error of the statements that begin a transaction, and marks a refusal. A
// user with grants only for columns may write, but not lock.
func (t *tableTypes) lockFailed(err error) error {
	_, state := codesOf(err)
	isRefusal := slices.Contains([]string{"42501", "42809", "0A000"}, state) // no grant, no table, no such feature
	if !isRefusal {
		return err
	}
	if t.isLockRefused { // so the lock may not have been the cause
		t.isLockRefused = false
		return err
	}
	t.isLockRefused = true
	return fmt.Errorf("%w: %w", errLockRefused, err)
}

// read must precede the first row of each transaction.
func (t *tableTypes) read(ctx context.Context, d dialect, tx session, u *upsert) error {
	if d == unknown {
		return problem{errors.New("the database is not known to be PostgreSQL, MariaDB or SQLite"),
			"use sqlsink.New with a statement of your own, in place of an upsert"}
	}
	t.dialect = d
	answer, err := t.ask(ctx, tx, u)
	if err == nil && answer != "" && answer == t.answer {
		return nil
	}
	var columns []columnType
	if err == nil {
		columns, err = t.describe(ctx, tx, u, answer)
	}
	if err != nil {
		t.isLockRefused = false // the grants may have been missing altogether
		return fmt.Errorf("%w of columns %q in table %s: %w", errTypeQuery, namesOf(u.columns), u.table, err)
	}
	if d == mysql {
		if err := u.checkUniqueKeys(ctx, tx); err != nil {
			return err
		}
	}
	t.answer, t.columns, t.compared, t.isInUTC = answer, columns, nil, false
	for i, name := range u.keys {
		c := &t.columns[i]
		c.isKey, c.isSessionBound = true, u.hasSessions && u.columns[i].bound != nil
		if c.mergesKeys {
			t.compared = append(t.compared, name)
		}
	}
	t.render(u)
	return nil
}

// ask returns a text that changes with the types.
func (t *tableTypes) ask(ctx context.Context, tx session, u *upsert) (answer string, err error) {
	switch t.dialect {
	case postgres:
		if t.query == "" {
			t.query = u.renderTypeIDs()
		}
		err = tx.QueryRowContext(ctx, t.query, u.quotedTable(postgres)).Scan(&answer)
		return answer, err
	case mysql:
		if err := u.lockInMySQL(ctx, tx); err != nil {
			return "", err
		}
	}
	return u.definition(ctx, t.dialect, tx)
}

func (t *tableTypes) describe(ctx context.Context, tx session, u *upsert, answer string) ([]columnType, error) {
	switch t.dialect {
	case postgres:
		return u.typesInPostgres(ctx, tx)
	case sqlite:
		return u.typesInSQLite(ctx, tx, answer)
	}
	err := tx.QueryRowContext(ctx, "SELECT @@version, @@sql_mode").Scan(&t.session.version, &t.session.mode)
	if err != nil {
		return nil, err
	}
	return u.typesInMySQL(ctx, tx, answer, t.session)
}

// useUTC is for a time in a TIMESTAMP of MySQL. Other tables keep the session's zone, which their
// defaults and triggers may rely on.
func (t *tableTypes) useUTC(u *upsert) {
	if !t.isInUTC {
		t.isInUTC = true
		t.render(u)
	}
}

func (t *tableTypes) render(u *upsert) {
	t.inserts, t.remove = make(map[int]string), t.mark(u.renderDelete(t.dialect, t.compared))
}

// insertOf returns the statement for a number of records.
func (t *tableTypes) insertOf(u *upsert, records int) string {
	if t.inserts[records] == "" {
		t.inserts[records] = t.mark(u.renderInsert(t.dialect, records, t.compared))
	}
	return t.inserts[records]
}

func (t *tableTypes) mark(statement string) string {
	switch t.dialect {
	case postgres:
		return fmt.Sprintf("%s /* types %.8x */", statement, sha256.Sum256([]byte(t.answer)))
	case mysql:
		return t.session.strictly(statement, t.isInUTC)
	}
	return statement
}

// execute writes the arguments of one record.
func (t *tableTypes) execute(ctx context.Context, tx session, u *upsert, c change) (sql.Result, error) {
	if c.query != u.deletes[t.dialect] {
		result, err := tx.ExecContext(ctx, t.insertOf(u, 1), c.args...)
		if err != nil && t.compared != nil && t.dialect.isOtherKey(err) {
			return nil, t.dialect.otherKeyError(t.compared)
		}
		return result, t.dialect.judge(err)
	}
	args := c.args
	for _, name := range t.compared {
		args = append(args, args[slices.Index(u.keys, name)])
	}
	result, err := tx.ExecContext(ctx, t.remove, args...)
	return result, t.dialect.judge(err)
}

// roundsSessions reports whether a column keeps less of a session's bound than its milliseconds.
func (t *tableTypes) roundsSessions() bool {
	return t.dialect != sqlite &&
		slices.ContainsFunc(t.columns, func(c columnType) bool { return c.isSessionBound && c.scale < 3 })
}

// renderTypeIDs returns the question for the ids of the columns' types, their precisions and their
// collations. A name would not do, since a migration may replace an enum by another of the same
// name. It reads no row, and its result keeps its type, as that of a prepared statement must.
// Without OFFSET 0, the planner would merge the subquery into the join, and lock all partitions.
func (u *upsert) renderTypeIDs() string {
	var ids []string
	for _, c := range u.columns {
		ids = append(ids, "pg_typeof(t."+postgres.quote("", c.name)+")")
	}
	return fmt.Sprintf("SELECT ARRAY[%s]::oid[]::text || ARRAY(SELECT (atttypmod, attcollation) FROM pg_attribute "+
		"WHERE attrelid = $1::text::regclass AND attnum > 0 ORDER BY attnum)::text FROM (SELECT) AS one "+
		"LEFT JOIN (SELECT %s FROM %s WHERE false OFFSET 0) AS t ON true",
		strings.Join(ids, ", "), postgres.quote(", ", namesOf(u.columns)...), u.quotedTable(postgres))
}

// lockInMySQL keeps ALTER TABLE out until the commit, and locks no row. SHOW does not wait for a
// migration, so an argument could otherwise get the form of the old type. A user who may write but
// not read goes without the lock.
func (u *upsert) lockInMySQL(ctx context.Context, tx session) error {
	_, err := tx.ExecContext(ctx, "SELECT 1 FROM "+u.quotedTable(mysql)+" WHERE 1 = 0 FOR UPDATE")
	if err != nil && !isDenied(err) {
		return err
	}
	return nil
}
