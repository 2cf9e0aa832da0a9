package sqlsink

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/notice"
)

// dialect is a kind of database. An unknown one gets only statements of standard SQL.
type dialect int32

const (
	unknown dialect = iota
	postgres
	mysql // or MariaDB
	sqlite
)

func (m *member) dialect() dialect { return dialect(m.knownDialect.Load()) }

// findDialect asks until it gets an answer. After an error the sink must not write, however long
// that lasts: the database may yet be MySQL, where a rollback may leave the offset past unwritten
// records. Only a connection that outlives the question shows that it was refused, and not lost.
func (m *member) findDialect(ctx context.Context) error {
	if m.dialect() != unknown {
		return nil
	}
	conn, err := m.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	var text string
	var failures []error
	answers := func(question string) bool {
		err = conn.QueryRowContext(ctx, "SELECT "+question).Scan(&text)
		failures = append(failures, err)
		return err == nil
	}
	switch {
	case answers("version()") && strings.HasPrefix(text, "PostgreSQL"):
		m.knownDialect.Store(int32(postgres))
	case answers("@@version_comment") || mysqlError.MatchString(err.Error()):
		m.knownDialect.Store(int32(mysql))
	case answers("sqlite_version()"):
		m.knownDialect.Store(int32(sqlite))
	case slices.ContainsFunc(failures, isInterruption), conn.PingContext(ctx) != nil:
		return cmp.Or(failures...)
	}
	return nil
}

// isInterruption reports whether a server has given up a statement that it may take next time. The
// classes of SQLSTATE are for a lack of resources, and for a cancellation.
func isInterruption(err error) bool {
	if err == nil {
		return false
	}
	_, state := codesOf(err)
	return strings.HasPrefix(state, "53") || strings.HasPrefix(state, "57")
}

// waitsForAnswer reports whether the sink should ask for the engine again before it writes. Some
// servers work, but never tell it, so the wait ends after Config.Timeout.
func (m *member) waitsForAnswer() bool {
	now := time.Now()
	m.unansweredAt.CompareAndSwap(nil, &now)
	first := m.unansweredAt.Load()
	return first == nil || now.Sub(*first) < m.timeout
}

// badData is an error of a record's own data. Only that justifies leaving a record out.
type badData struct{ error }

var (
	// mysqlError finds number and SQLSTATE, for which go-sql-driver/mysql has no methods.
	mysqlError = regexp.MustCompile(`^Error (\d+)(?: \((\w{5})\))?: `)
	// badArgument matches how database/sql, pgx and go-sql-driver/mysql refuse to send a value.
	badArgument = regexp.MustCompile(`^(sql: converting argument |failed to encode args\[|packet for query is too large)`)
)

// judge marks an error of a user's statement, or of a commit, if the database has told its cause.
func (d dialect) judge(err error) error {
	if err == nil {
		return nil
	}
	number, state := codesOf(err)
	is := func(classes ...string) bool {
		return slices.ContainsFunc(classes, func(c string) bool { return strings.HasPrefix(state, c) })
	}
	switch {
	case is("40"), number == "1213":
		return conflict{err, state == "40P01" || number == "1213"}
	case number == "1052": // an ambiguous column, which MySQL counts as a violated constraint
	case state == "2200H", number == "167": // a sequence or an AUTO_INCREMENT has run out
	case is("22", "23", "44", "54000"), badArgument.MatchString(err.Error()),
		slices.Contains([]string{"1153", "1265", "1366", "3819"}, number),    // too large, cut, no text, CHECK
		d == sqlite && slices.Contains([]int64{18, 19, 20}, sqliteCode(err)): // TOOBIG, CONSTRAINT, MISMATCH
		return badData{err}
	}
	return err
}

// codesOf returns MySQL's number of an error, and its SQLSTATE. Each may be empty.
func codesOf(err error) (number, state string) {
	if e, ok := errors.AsType[interface {
		error
		SQLState() string
	}](err); ok {
		return "", e.SQLState()
	}
	if m := mysqlError.FindStringSubmatch(err.Error()); m != nil {
		return m[1], m[2]
	}
	return "", ""
}

// sqliteCode returns the primary result code, or 0. Each driver has a type of its own for it, in a
// method or a field.
func sqliteCode(err error) int64 {
	var code reflect.Value
	v := reflect.ValueOf(err)
	if f := v.MethodByName("Code"); f.IsValid() && f.Type().NumIn() == 0 && f.Type().NumOut() == 1 {
		code = f.Call(nil)[0]
	} else if v = reflect.Indirect(v); v.Kind() == reflect.Struct {
		code = v.FieldByName("Code")
	}
	if !code.CanInt() && !code.CanUint() {
		return 0
	}
	return code.Convert(reflect.TypeFor[int64]()).Int() & 0xff
}

// databaseRemedy is the remedy for an error that is not known to be a record's.
func (m *member) databaseRemedy(err error) string {
	if _, state := codesOf(err); state == "42P05" || state == "26000" {
		return "probably a pooler such as pgbouncer shares connections that have prepared statements; " +
			"with pgx, add default_query_exec_mode=exec to the URL; the sink keeps trying"
	}
	if m.upsert != nil {
		return "check the database, its locks, " + m.upsert.needs() + ", and the grants on it and on " + m.table +
			"; the sink keeps trying"
	}
	return "check the database, its locks, the sink's statements, and the grants on their tables and on " + m.table +
		"; the sink keeps trying"
}

// checkOffsetsTable asks whether a rollback takes the offset back. Until that is known, a batch of
// MySQL does not rely on it.
func (m *member) checkOffsetsTable(ctx context.Context) error {
	switch {
	case m.isTableChecked.Load():
	case m.dialect() == mysql:
		return m.checkEngine(ctx)
	case m.dialect() == sqlite:
		var mode string
		err := m.db.QueryRowContext(ctx, "PRAGMA journal_mode").Scan(&mode)
		if m.isTableChecked.Store(err == nil); mode == "off" {
			m.warn(concern{ofGroup, "journal"}, notice.SinkRows,
				"SQLite has journal_mode OFF, so a failed transaction may lose or repeat rows",
				"open the database with another journal_mode, such as WAL")
		}
	}
	return nil
}

// checkEngine returns an error while an answer is worth the wait: a batch without one may repeat a
// record, also in InnoDB.
func (m *member) checkEngine(ctx context.Context) error {
	schema, name := "DATABASE()", m.table
	if before, after, ok := strings.Cut(name, "."); ok {
		schema, name = "'"+before+"'", after
	}
	var answer string
	err := m.db.QueryRowContext(ctx, "SELECT e.transactions FROM information_schema.tables t "+
		"JOIN information_schema.engines e ON e.engine = t.engine "+
		"WHERE t.table_schema = "+schema+" AND t.table_name = '"+name+"'").Scan(&answer)
	if err == nil || errors.Is(err, sql.ErrNoRows) {
		m.unansweredAt.Store(nil)
	}
	const alone = "the sink commits each record alone, and a crash, a timeout or a lost connection may repeat one"
	switch c := (concern{ofGroup, "offsets"}); {
	case err != nil:
		err = fmt.Errorf("ask whether table %s has transactions: %w", m.table, err)
		if !errors.Is(err, sql.ErrNoRows) && m.waitsForAnswer() {
			return err
		}
		m.warn(c, notice.SinkRows, err.Error()+"; until a record shows that it has, "+alone,
			"check that it is a table of InnoDB, and that the sink's user finds it in information_schema.tables")
	case answer != "YES":
		m.warn(c, notice.SinkRows, "table "+m.table+" is without transactions; so "+alone,
			"as a user who may alter it, run: ALTER TABLE "+m.table+" ENGINE = InnoDB")
	}
	if answer == "YES" || m.isTableChecked.Load() { // another partition may have found out meanwhile
		m.trustOffsetsTable()
	}
	return nil
}

// trustOffsetsTable is for a table of MySQL that has shown that it has transactions.
func (m *member) trustOffsetsTable() {
	m.isTableChecked.Store(true)
	m.end(concern{ofGroup, "offsets"})
	m.end(concern{ofGroup, "lock"})
}

// cannotRollBack reports whether a transaction of MySQL has changed a table without transactions.
// The server warns of that at any rollback, also at one that undoes nothing.
func cannotRollBack(ctx context.Context, tx session) (bool, error) {
	const lacksSavepoints, incompleteRollback = "1178", 1196
	for _, statement := range []string{"SAVEPOINT kolk", "ROLLBACK TO SAVEPOINT kolk"} {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			if number, _ := codesOf(err); number == lacksSavepoints {
				return true, nil
			}
			return false, err
		}
	}
	var level, message string
	var number int
	err := tx.QueryRowContext(ctx, "SHOW WARNINGS").Scan(&level, &number, &message)
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	return number == incompleteRollback, err
}
