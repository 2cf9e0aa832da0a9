package sqlsink

import (
	"context"
	"encoding/json/jsontext"
	"fmt"
	"strings"
	"time"
)

// columnKind groups the SQL types that take the same form of an argument.
type columnKind int

const (
	textColumn columnKind = iota // or any type that is not listed here
	jsonColumn
	dateColumn
	timeColumn
)

// fitter is an argument whose form depends on the type of its column.
type fitter interface{ fit(columnKind) any }

// jsonString is a string from MarshalJSON, with its quotes. Only a JSON column needs them.
type jsonString string

func (s jsonString) fit(kind columnKind) any {
	if kind == jsonColumn {
		return string(s)
	}
	text, _ := jsontext.AppendUnquote(nil, s) // Marshal has validated it
	return string(text)
}

// embeddedTime is the time of a wrappedTime, in its own zone.
type embeddedTime time.Time

func (e embeddedTime) fit(kind columnKind) any {
	at := time.Time(e)
	switch kind {
	case timeColumn:
		return at.UTC()
	case dateColumn: // UTC could move it to another day
		return at.Format(time.DateOnly)
	}
	// Each driver has its own format for a time, which would differ from the rows of 0.4.0.
	return at.UTC().Format(time.RFC3339Nano)
}

// fitToColumns replaces each fitter among the arguments of an upsert by what its column takes.
func (b *batch) fitToColumns(ctx context.Context, tx session, args []any) error {
	for i, arg := range args {
		f, ok := arg.(fitter)
		if !ok {
			continue
		}
		if _, isKnown := b.columnKinds[i]; !isKnown {
			name := b.upsert.columns[i].name
			kind, err := b.upsert.kindOf(ctx, b.dialect(), tx, name)
			if err != nil {
				return fmt.Errorf("read the type of column %q: %w", name, err)
			}
			b.columnKinds[i] = kind
		}
		args[i] = f.fit(b.columnKinds[i])
	}
	return nil
}

// kindOf must need no privilege beyond those of the upsert itself.
func (u *upsert) kindOf(ctx context.Context, d dialect, tx session, name string) (columnKind, error) {
	declared, err := u.typeOf(ctx, d, tx, name)
	declared = strings.ToLower(declared)
	switch {
	case err != nil:
		return 0, err
	case declared == "json", declared == "jsonb":
		return jsonColumn, nil
	case declared == "date" && d != sqlite: // there it holds a whole time
		return dateColumn, nil
	case strings.HasPrefix(declared, "time"), strings.HasPrefix(declared, "datetime"):
		return timeColumn, nil
	case d == postgres:
		return textColumn, nil
	}

	// In MariaDB and SQLite, JSON is text with a constraint.
	definition, err := u.definition(ctx, d, tx)
	isJSON := checksJSON(definition, name)
	if err != nil {
		const commandDenied = "1142" // to a user who has grants only for columns
		if number, _ := codesOf(err); number != commandDenied {
			return 0, err
		}
		isJSON = declared == "longtext" // MariaDB's JSON is an alias of it
	}
	if isJSON {
		return jsonColumn, nil
	}
	return textColumn, nil
}

func (u *upsert) typeOf(ctx context.Context, d dialect, tx session, name string) (declared string, err error) {
	if d == mysql {
		other := new(any)
		err = tx.QueryRowContext(ctx, "SHOW COLUMNS FROM "+u.quotedTable(d)+" WHERE Field = ?", name).
			Scan(other, &declared, other, other, other, other)
		return declared, err
	}
	// PostgreSQL's ON CONFLICT needs SELECT on these columns too.
	rows, err := tx.QueryContext(ctx, "SELECT "+d.quote("", name)+" FROM "+u.quotedTable(d)+" WHERE 1 = 0")
	if err != nil {
		return "", err
	}
	defer rows.Close()
	types, err := rows.ColumnTypes()
	if err != nil {
		return "", err
	}
	return types[0].DatabaseTypeName(), nil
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
