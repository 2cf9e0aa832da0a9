package sqlsink

import (
	"context"
	"database/sql"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The questions about a table must need no privilege beyond those of the upsert itself.

// eachRow scans each row of a query into cells, and calls use.
func eachRow(ctx context.Context, tx session, query string, args, cells []any, use func()) error {
	rows, err := tx.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := rows.Scan(cells...); err != nil {
			return err
		}
		use()
	}
	return rows.Err()
}

// typesOfPostgres follows each column through domains and arrays to the type of its values. A
// driver would know neither the array of an enum, nor a precision. The categories are A for arrays,
// E for enums and S for strings. to_jsonb is for servers before 12, which lack collisdeterministic.
const typesOfPostgres = `WITH RECURSIVE steps (name, depth, id, modifier, is_array, collations) AS (
	SELECT attname::text, 0, atttypid, atttypmod, false, attcollation || ARRAY(
			SELECT c FROM pg_index, unnest(indkey::int2[], indcollation::oid[]) AS part (n, c)
			WHERE indrelid = attrelid AND indisunique AND n = attnum)
		FROM pg_attribute WHERE attrelid = $1::text::regclass AND attnum > 0 AND NOT attisdropped
	UNION ALL SELECT name, depth + 1, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END,
			CASE typtype WHEN 'd' THEN typtypmod ELSE modifier END, is_array OR typtype <> 'd', collations
		FROM steps JOIN pg_type t ON t.oid = id WHERE typtype = 'd' OR typcategory = 'A' AND typelem <> 0)
SELECT DISTINCT ON (name) name, format_type(id, modifier), is_array, typcategory IN ('E', 'S'),
	typname = 'citext' OR EXISTS (SELECT 1 FROM pg_collation c
		WHERE c.oid = ANY (collations) AND to_jsonb(c) ->> 'collisdeterministic' = 'false')
FROM steps JOIN pg_type t ON t.oid = id ORDER BY name, depth DESC`

func (u *upsert) typesInPostgres(ctx context.Context, tx session) ([]columnType, error) {
	types, names := make([]columnType, len(u.columns)), namesOf(u.columns)
	var name, declared string
	var isArray, isText, mergesKeys bool
	cells := []any{&name, &declared, &isArray, &isText, &mergesKeys}
	return types, eachRow(ctx, tx, typesOfPostgres, []any{u.quotedTable(postgres)}, cells, func() {
		t := postgres.parseType(declared)
		t.isArray, t.mergesKeys, t.roundsTimes = isArray, mergesKeys, true
		if isText && t.kind != paddedColumn {
			t.kind = textColumn
		}
		if i := slices.Index(names, name); i >= 0 {
			types[i] = t
		}
	})
}

// exactCollation matches the collations of MySQL that compare all bytes, also trailing spaces.
var exactCollation = regexp.MustCompile(`^binary$|_(nopad|0900)_bin$`)

// typesInMySQL leaves the type of a missing column empty. The statement will name that column.
func (u *upsert) typesInMySQL(ctx context.Context, tx session, definition string,
	s mysqlSession) ([]columnType, error) {
	types, other := make([]columnType, len(u.columns)), new(any)
	var name, declared string
	var collation sql.NullString
	cells := []any{&name, &declared, &collation, other, other, other, other, other, other}
	return types, eachRow(ctx, tx, "SHOW FULL COLUMNS FROM "+u.quotedTable(mysql), nil, cells, func() {
		t := mysql.parseType(declared)
		isText := t.kind == textColumn || t.kind == paddedColumn
		t.mergesKeys = isText && collation.Valid && !exactCollation.MatchString(collation.String)
		t.roundsTimes = s.roundsTimes()
		// MariaDB's JSON is a longtext with a constraint.
		if isText && checksJSON(definition, name) || definition == "" && declared == "longtext" {
			t.kind = jsonColumn
		}
		if i := slices.IndexFunc(u.columns, func(c column) bool { return strings.EqualFold(c.name, name) }); i >= 0 {
			types[i] = t
		}
	})
}

// mysqlSession has the server's version, and the sql_mode of a connection.
type mysqlSession struct{ version, mode string }

func (s mysqlSession) isMariaDB() bool { return strings.Contains(s.version, "MariaDB") }

func (s mysqlSession) roundsTimes() bool {
	if s.isMariaDB() {
		return strings.Contains(s.mode, "TIME_ROUND_FRACTIONAL")
	}
	return !strings.Contains(s.mode, "TIME_TRUNCATE_FRACTIONAL")
}

// strictly gives one statement a strict mode, in which the server refuses a value that it would
// otherwise cut to fit. STRICT_TRANS_TABLES would not do once a trigger has changed a table without
// transactions. The session stays as it is, since the program shares the connection.
func (s mysqlSession) strictly(statement string, isInUTC bool) string {
	if s.isMariaDB() {
		settings := "sql_mode = CONCAT(@@sql_mode, ',STRICT_ALL_TABLES')"
		if isInUTC {
			settings += ", time_zone = '+00:00'"
		}
		return "SET STATEMENT " + settings + " FOR " + statement
	}
	hints := fmt.Sprintf("SET_VAR(sql_mode = '%s')", strings.TrimPrefix(s.mode+",STRICT_ALL_TABLES", ","))
	if isInUTC {
		hints += " SET_VAR(time_zone = '+00:00')"
	}
	verb, rest, _ := strings.Cut(statement, " ")
	return verb + " /*+ " + hints + " */ " + rest
}

func (u *upsert) typesInSQLite(ctx context.Context, tx session, definition string) ([]columnType, error) {
	collated, err := u.collatedInSQLite(ctx, tx, definition)
	if err != nil {
		return nil, err
	}
	rows, err := tx.QueryContext(ctx,
		"SELECT "+sqlite.quote(", ", namesOf(u.columns)...)+" FROM "+u.quotedTable(sqlite)+" WHERE 1 = 0")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.ColumnTypes()
	types := make([]columnType, len(u.columns))
	for i, c := range columns {
		types[i] = parseSQLiteType(c.DatabaseTypeName())
		types[i].mergesKeys = slices.ContainsFunc(collated, func(name string) bool {
			return strings.EqualFold(name, u.columns[i].name)
		})
		if checksJSON(definition, u.columns[i].name) {
			types[i].kind = jsonColumn
		}
	}
	return types, err
}

// collatedInSQLite returns the columns that may find different keys equal. SQLite tells only the
// collations of indexes. If one says BINARY, it may hide that of its column, which a DELETE uses.
func (u *upsert) collatedInSQLite(ctx context.Context, tx session, definition string) (names []string, err error) {
	switch text := strings.ToLower(definition); {
	case text == "", strings.Contains(text, "collate") && strings.Contains(text, "binary"):
		return u.keys, nil
	case !strings.Contains(text, "collate"):
		return nil, nil
	}
	const query = `SELECT c.name FROM pragma_index_list(?, ?) AS i, pragma_index_xinfo(i.name, ?) AS c
		WHERE i."unique" AND c.name NOT NULL AND c.coll <> 'BINARY'`
	schema, table := u.nameInSQLite()
	var name string
	err = eachRow(ctx, tx, query, []any{table, schema, schema}, []any{&name}, func() { names = append(names, name) })
	return names, err
}

func (u *upsert) nameInSQLite() (schema, table string) {
	if schema, table, hasSchema := strings.Cut(u.table, "."); hasSchema {
		return schema, table
	}
	return "main", u.table
}

var nextAutoIncrement = regexp.MustCompile(` AUTO_INCREMENT=\d+`)

// definition returns the statements that create the table and its indexes, in MySQL or SQLite. It
// is empty for a user who has grants only for columns, and for a table of an attached database
// that is given without its schema.
func (u *upsert) definition(ctx context.Context, d dialect, tx session) (text string, err error) {
	if d == mysql {
		err = tx.QueryRowContext(ctx, "SHOW CREATE TABLE "+u.quotedTable(d)).Scan(new(string), &text)
		if err != nil && isDenied(err) {
			return "", nil
		}
		return nextAutoIncrement.ReplaceAllString(text, ""), err
	}
	schema, table := u.nameInSQLite()
	err = tx.QueryRowContext(ctx, "SELECT coalesce(group_concat(sql), '') FROM "+d.quote(".", schema, "sqlite_master")+
		" WHERE type IN ('table', 'index') AND tbl_name = ? COLLATE NOCASE", table).Scan(&text)
	return text, err
}

// isDenied reports whether MySQL has refused a statement for lack of a grant.
func isDenied(err error) bool {
	number, _ := codesOf(err)
	return slices.Contains([]string{"1044", "1142", "1143"}, number)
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
