package sqlsink

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// quote joins names as identifiers. SQLite gets backticks, because it takes an unknown name in
// double quotes for a string.
func (d dialect) quote(separator string, names ...string) string {
	mark := "`"
	if d == postgres {
		mark = `"`
	}
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, mark+strings.ReplaceAll(name, mark, mark+mark)+mark)
	}
	return strings.Join(quoted, separator)
}

func (u *upsert) quotedTable(d dialect) string { return d.quote(".", strings.Split(u.table, ".")...) }

// placeholder returns that of argument i, which counts from 0.
func (d dialect) placeholder(i int) string {
	if d == postgres {
		return "$" + strconv.Itoa(i+1)
	}
	return "?"
}

// renderDelete returns the statement for a tombstone. The statement also compares the bytes of the
// key columns in compared. Each of these columns takes one more argument.
func (u *upsert) renderDelete(d dialect, compared []string) string {
	var where []string
	for i, name := range u.keys {
		where = append(where, d.quote("", name)+" = "+d.placeholder(i))
	}
	for i, name := range compared {
		where = append(where, d.sameBytes(d.quote("", name), d.placeholder(len(u.keys)+i)))
	}
	return "DELETE FROM " + u.quotedTable(d) + " WHERE " + strings.Join(where, " AND ")
}

// renderInsert returns the statement for a number of records. It fails if a record would update a
// row that has other bytes in one of the compared key columns.
func (u *upsert) renderInsert(d dialect, records int, compared []string) string {
	rows, places := make([]string, records), make([]string, len(u.columns))
	for row := range rows {
		for i := range places {
			places[i] = d.placeholder(row*len(places) + i)
		}
		rows[row] = strings.Join(places, ", ")
	}
	alias := " AS t" // for a table that is itself named "excluded"
	if d == mysql {
		alias = ""
	}
	return fmt.Sprintf("INSERT INTO %s%s (%s) VALUES (%s) %s", u.quotedTable(d), alias,
		d.quote(", ", namesOf(u.columns)...), strings.Join(rows, "), ("), u.renderConflict(d, compared))
}

// renderConflict returns what an insert does with a row that exists.
func (u *upsert) renderConflict(d dialect, compared []string) string {
	updated := namesOf(u.columns[len(u.keys):])
	hasValues := updated != nil
	if !hasValues { // INSERT IGNORE would also ignore bad data
		updated = u.keys[:1]
	}
	var set []string
	for i, name := range updated {
		name = d.quote("", name)
		value := "excluded." + name
		if d == mysql && hasValues {
			value = "VALUES(" + name + ")"
		} else if d == mysql {
			value = name
		}
		if d == mysql && i == 0 && compared != nil { // it has no WHERE
			value = "IF(" + d.requireSameKey(compared) + ", " + value + ", NULL)"
		}
		set = append(set, name+" = "+value)
	}
	conflict, update := "ON CONFLICT ("+d.quote(", ", u.keys...)+") DO ", "UPDATE SET "+strings.Join(set, ", ")
	switch {
	case d == mysql:
		return "ON DUPLICATE KEY UPDATE " + strings.Join(set, ", ")
	case compared == nil && hasValues:
		return conflict + update
	case compared == nil:
		return conflict + "NOTHING"
	case hasValues:
		return conflict + update + " WHERE " + d.requireSameKey(compared)
	}
	return conflict + update + " WHERE NOT " + d.requireSameKey(compared) // it only checks
}

// needs is a part of the remedy for errors of the database.
func (u *upsert) needs() string {
	return fmt.Sprintf("that table %s has the columns (%s) and a primary or unique key of exactly (%s)",
		u.table, strings.Join(namesOf(u.columns), ", "), strings.Join(u.keys, ", "))
}

// checkUniqueKeys is for MySQL, whose upsert names no key. Without the right one it adds rows, and
// with a second one it updates the wrong row.
func (u *upsert) checkUniqueKeys(ctx context.Context, tx session) error {
	keys, err := uniqueKeys(ctx, tx, u.quotedTable(mysql))
	if err != nil {
		return fmt.Errorf("list the keys of table %s: %w", u.table, err)
	}
	err = fmt.Errorf("table %s has no unique key of the key columns", u.table)
	isWritten := func(name string) bool { return hasName(namesOf(u.columns), name) }
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		k := keys[name]
		covers := !slices.ContainsFunc(u.keys, func(c string) bool { return !hasName(k.whole, c) })
		if covers && len(k.columns) == len(u.keys) {
			err = nil
		} else if !covers && slices.ContainsFunc(k.columns, isWritten) {
			return problem{fmt.Errorf("the unique key %s of table %s could make an upsert change another row", name, u.table),
				"drop that key, and check " + u.needs() + "; or use sqlsink.New; the sink keeps trying"}
		}
	}
	return err
}

// uniqueKey lists the columns of a key. whole omits columns that are indexed by a prefix.
type uniqueKey struct{ columns, whole []string }

// uniqueKeys returns the keys of a table of MySQL by their names.
func uniqueKeys(ctx context.Context, tx session, table string) (map[string]uniqueKey, error) {
	const keyName, columnName, subPart = 2, 4, 7 // later columns differ between versions
	rows, err := tx.QueryContext(ctx, "SHOW INDEX FROM "+table+" WHERE Non_unique = 0")
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	cells := make([]sql.NullString, max(len(names), subPart+1))
	var to []any
	for i := range cells {
		to = append(to, &cells[i])
	}
	keys := make(map[string]uniqueKey)
	for rows.Next() {
		if err := rows.Scan(to...); err != nil {
			return nil, err
		}
		k := keys[cells[keyName].String]
		if k.columns = append(k.columns, cells[columnName].String); !cells[subPart].Valid {
			k.whole = append(k.whole, cells[columnName].String)
		}
		keys[cells[keyName].String] = k
	}
	return keys, rows.Err()
}
