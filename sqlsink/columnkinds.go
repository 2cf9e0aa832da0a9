package sqlsink

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// columnKind groups the SQL types that take the same form of an argument.
type columnKind int

const (
	textColumn columnKind = iota // or any type that is not listed here
	jsonColumn
	dateColumn
	timeColumn       // a date with a time
	clockColumn      // a time of day
	zonedClockColumn // a time of day with a zone
	intervalColumn
	binaryColumn
	arrayColumn
)

// columnType is the kind of a column, and that of the elements of an array.
type columnType struct{ kind, element columnKind }

// fitter is an argument whose form depends on the type of its column.
type fitter interface {
	fit(columnType) (any, error)
}

// jsonString is a string from MarshalJSON, with its quotes. Only a JSON column needs them.
type jsonString string

func (s jsonString) fit(t columnType) (any, error) {
	if t.kind == jsonColumn {
		return string(s), nil
	}
	text, err := jsontext.AppendUnquote(nil, s)
	return string(text), err
}

// embeddedTime is the time of a wrappedTime, in its own zone.
type embeddedTime time.Time

func (e embeddedTime) fit(t columnType) (any, error) {
	at := time.Time(e)
	switch t.kind {
	case timeColumn, clockColumn, zonedClockColumn:
		return at.UTC(), nil
	case dateColumn: // UTC could move it to another day
		return at.Format(time.DateOnly), nil
	}
	// Each driver has its own format for a time, which would differ from the rows of 0.4.0.
	return at.UTC().Format(time.RFC3339Nano), nil
}

// errTypeQuery marks a failed query for types, which may have ended the transaction.
var errTypeQuery = errors.New("read the type")

// fitToColumns replaces each fitter among the arguments of an upsert by what its column takes.
func (b *batch) fitToColumns(ctx context.Context, tx session, args []any) error {
	for i, arg := range args {
		if c, ok := arg.(convertible); ok && b.dialect() == sqlite {
			args[i] = c.usual // any column takes that, so the rows of 0.5.0 have it
			continue
		}
		if m, ok := arg.(localMidnight); ok && !b.mayWarnOfDate(i) {
			args[i] = time.Time(m)
			continue
		}
		f, ok := arg.(fitter)
		if !ok {
			continue
		}
		name := b.upsert.columns[i].name
		t, err := b.typeFor(ctx, tx, i, f)
		if err != nil {
			return fmt.Errorf("%w of column %q: %w", errTypeQuery, name, err)
		}
		b.checkDate(i, t, arg)
		if args[i], err = f.fit(t); err != nil {
			return badData{fmt.Errorf("column %q: %w", name, err)}
		}
	}
	return nil
}

// typeFor returns as much of the type of column i as f needs. It asks at most once in a
// transaction, and must need no privilege beyond those of the upsert itself.
func (b *batch) typeFor(ctx context.Context, tx session, i int, f fitter) (t columnType, err error) {
	u, d := b.upsert, b.dialect()
	if b.declaredTypes == nil {
		if b.declaredTypes, err = b.readDeclaredTypes(ctx, tx); err != nil {
			return t, err
		}
	}
	declared := strings.ToLower(b.declaredTypes[i])
	if element, isArray := strings.CutSuffix(declared, "[]"); isArray && d == postgres {
		return columnType{arrayColumn, d.kindOf(element)}, nil
	}
	t.kind = d.kindOf(declared)
	if _, hasQuotes := f.(jsonString); !hasQuotes || t.kind != textColumn || d == postgres {
		return t, nil
	}
	if _, isKnown := b.isJSON[i]; !isKnown {
		isJSON, err := u.isCheckedJSON(ctx, d, tx, u.columns[i].name, declared)
		if err != nil {
			return t, err
		}
		b.isJSON[i] = isJSON
	}
	if b.isJSON[i] {
		t.kind = jsonColumn
	}
	return t, nil
}

// kindOf takes the name of a type in lower case.
func (d dialect) kindOf(declared string) columnKind {
	switch {
	case declared == "json", declared == "jsonb":
		return jsonColumn
	case declared == "date" && d != sqlite: // there it holds a whole time
		return dateColumn
	case declared == "bytea" && d == postgres:
		return binaryColumn
	case declared == "interval" && d == postgres:
		return intervalColumn
	case declared == "time with time zone":
		return zonedClockColumn
	case declared == "time", declared == "time without time zone", strings.HasPrefix(declared, "time("):
		return clockColumn
	case strings.HasPrefix(declared, "time"), strings.HasPrefix(declared, "datetime"):
		return timeColumn
	}
	return textColumn
}

// isCheckedJSON is for MariaDB and SQLite, where JSON is text with a constraint.
func (u *upsert) isCheckedJSON(ctx context.Context, d dialect, tx session, name, declared string) (bool, error) {
	definition, err := u.definition(ctx, d, tx)
	if err == nil {
		return checksJSON(definition, name), nil
	}
	const commandDenied = "1142" // to a user who has grants only for columns
	if number, _ := codesOf(err); number != commandDenied {
		return false, err
	}
	return declared == "longtext", nil // MariaDB's JSON is an alias of it
}

// readDeclaredTypes returns the names of the types of the upsert's columns.
func (b *batch) readDeclaredTypes(ctx context.Context, tx session) ([]string, error) {
	u, d := b.upsert, b.dialect()
	switch d {
	case postgres:
		return b.types.names(ctx, tx, u)
	case mysql:
		return u.typesInMySQL(ctx, tx)
	}
	rows, err := tx.QueryContext(ctx,
		"SELECT "+d.quote(", ", namesOf(u.columns)...)+" FROM "+u.quotedTable(d)+" WHERE 1 = 0")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	types, err := rows.ColumnTypes()
	var declared []string
	for _, t := range types {
		declared = append(declared, t.DatabaseTypeName())
	}
	return declared, err
}

// typesInPostgres asks the server, because a driver does not know the array of an enum. The
// elements of an array need a question of their own, since their type may be a domain.
func (u *upsert) typesInPostgres(ctx context.Context, tx session) ([]string, error) {
	declared := make([]string, len(u.columns))
	var cells []string
	var to []any
	for i, c := range u.columns {
		cells, to = append(cells, u.baseTypeOf(postgres.quote("", c.name))), append(to, &declared[i])
	}
	if err := tx.QueryRowContext(ctx, "SELECT "+strings.Join(cells, ", ")).Scan(to...); err != nil {
		return nil, err
	}
	cells, to = nil, nil
	for i, c := range u.columns {
		if strings.HasSuffix(declared[i], "[]") {
			cells, to = append(cells, u.baseTypeOf(postgres.quote("", c.name)+"[1]")+" || '[]'"), append(to, &declared[i])
		}
	}
	if cells == nil {
		return declared, nil
	}
	if err := tx.QueryRowContext(ctx, "SELECT "+strings.Join(cells, ", ")).Scan(to...); err != nil {
		return nil, err
	}
	return declared, nil
}

// baseTypeOf returns the SQL for the type of a cell in PostgreSQL. coalesce turns a domain into its
// base type. WHERE false locks no partition, whereas a join ON false locks all until the commit.
// ON CONFLICT needs SELECT on these columns too.
func (u *upsert) baseTypeOf(cell string) string {
	return "pg_typeof(coalesce((SELECT t." + cell + " FROM " + u.quotedTable(postgres) + " AS t WHERE false), NULL))::text"
}

// typesInMySQL leaves the type of a missing column empty. The statement will name that column.
func (u *upsert) typesInMySQL(ctx context.Context, tx session) ([]string, error) {
	if err := u.lockInMySQL(ctx, tx); err != nil {
		return nil, err
	}
	rows, err := tx.QueryContext(ctx, "SHOW COLUMNS FROM "+u.quotedTable(mysql))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	declared, other := make([]string, len(u.columns)), new(any)
	for rows.Next() {
		var name, text string
		if err := rows.Scan(&name, &text, other, other, other, other); err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(u.columns, func(c column) bool { return strings.EqualFold(c.name, name) }); i >= 0 {
			declared[i] = text
		}
	}
	return declared, rows.Err()
}

// definition returns the CREATE TABLE statement in MariaDB or SQLite. It is empty for a table of
// an attached database that is given without its schema.
func (u *upsert) definition(ctx context.Context, d dialect, tx session) (text string, err error) {
	if d == mysql {
		err = tx.QueryRowContext(ctx, "SHOW CREATE TABLE "+u.quotedTable(d)).Scan(new(string), &text)
		return text, err
	}
	schema, table, hasSchema := strings.Cut(u.table, ".")
	if !hasSchema {
		schema, table = "main", u.table
	}
	err = tx.QueryRowContext(ctx, "SELECT coalesce(max(sql), '') FROM "+d.quote(".", schema, "sqlite_master")+
		" WHERE type = 'table' AND name = ? COLLATE NOCASE", table).Scan(&text)
	return text, err
}

var withoutQuotes = strings.NewReplacer(`"`, "", "`", "", "[", "", "]", "")

// checksJSON reports whether the definition of a table calls json_valid for a column.
func checksJSON(definition, name string) bool {
	bare := func(text string) string {
		return strings.Join(strings.Fields(withoutQuotes.Replace(strings.ToLower(text))), "")
	}
	text, call := bare(definition), "json_valid("+bare(name)
	return strings.Contains(text, call+")") || strings.Contains(text, call+",")
}
