package sqlsink

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A prepared statement of PostgreSQL keeps the types that its parameters had at first, also after
// ALTER TABLE. So 19.99 would pass through an integer on its way to a column that is now numeric.
// Drivers and poolers find a prepared statement by its text. Therefore each transaction of an
// upsert locks the table, reads the types of its columns, and ends its statements with a hash of
// those.
//
// The lock comes first. No migration can then commit between the question and the rows, and a text
// is only ever prepared with the types of its hash.

// tableTypes is what follows from the types of an upsert's columns in PostgreSQL.
type tableTypes struct {
	query         string
	ids           string            // its last answer
	comment       string            // has their hash
	texts         map[string]string // the statements for one record, each with that comment
	declared      []string          // nil until an argument needs them
	isLockRefused bool
}

// needsTypes reports whether each transaction must read the types.
func (m *member) needsTypes() bool { return m.upsert != nil && m.dialect() == postgres }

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
func (t *tableTypes) read(ctx context.Context, tx session, u *upsert) error {
	if t.query == "" {
		t.query = u.renderTypeIDs()
	}
	var ids string
	if err := tx.QueryRowContext(ctx, t.query).Scan(&ids); err != nil {
		t.isLockRefused = false // the grants may have been missing altogether
		return fmt.Errorf("%w of columns %q in table %s: %w", errTypeQuery, namesOf(u.columns), u.table, err)
	}
	if ids == t.ids {
		return nil
	}
	t.ids, t.declared = ids, nil
	t.comment = fmt.Sprintf(" /* types %.8x */", sha256.Sum256([]byte(ids)))
	t.texts = make(map[string]string)
	for _, query := range []string{u.inserts[postgres], u.deletes[postgres]} {
		t.texts[query] = query + t.comment
	}
	return nil
}

// mark returns the text to send for a statement. It is unchanged if no types have been read.
func (t *tableTypes) mark(query string) string {
	if text, ok := t.texts[query]; ok {
		return text
	}
	return query + t.comment
}

// names returns the names of the types. They hold for as long as the ids do.
func (t *tableTypes) names(ctx context.Context, tx session, u *upsert) ([]string, error) {
	if t.declared != nil {
		return t.declared, nil
	}
	declared, err := u.typesInPostgres(ctx, tx)
	t.declared = declared
	return declared, err
}

// renderTypeIDs returns the question for the ids of the columns' types. A name would not do, since
// a migration may replace an enum by another of the same name. It reads no catalog and no row, and
// its result keeps its type, as that of a prepared statement must. Without OFFSET 0, the planner
// would merge the subquery into the join, and lock all partitions.
func (u *upsert) renderTypeIDs() string {
	var ids []string
	for _, c := range u.columns {
		ids = append(ids, "pg_typeof(t."+postgres.quote("", c.name)+")")
	}
	return fmt.Sprintf("SELECT ARRAY[%s]::oid[]::text FROM (SELECT) AS one "+
		"LEFT JOIN (SELECT %s FROM %s WHERE false OFFSET 0) AS t ON true",
		strings.Join(ids, ", "), postgres.quote(", ", namesOf(u.columns)...), u.quotedTable(postgres))
}

// lockInMySQL keeps ALTER TABLE out until the commit, and locks no row. SHOW COLUMNS does not wait
// for a migration, so an argument could otherwise get the form of the old type. A user who may
// write but not read goes without the lock.
func (u *upsert) lockInMySQL(ctx context.Context, tx session) error {
	_, err := tx.ExecContext(ctx, "SELECT 1 FROM "+u.quotedTable(mysql)+" WHERE 1 = 0 FOR UPDATE")
	if err == nil {
		return nil
	}
	if number, _ := codesOf(err); slices.Contains([]string{"1044", "1142", "1143"}, number) { // access denied
		return nil
	}
	return err
}
