package sqlsink

import (
	"context"
	"database/sql"
	"errors"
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

// renderDelete returns the statement for a tombstone.
func (u *upsert) renderDelete(d dialect) string {
	var where []string
	for i, name := range u.keys {
		where = append(where, d.quote("", name)+" = "+d.placeholder(i))
	}
	return "DELETE FROM " + u.quotedTable(d) + " WHERE " + strings.Join(where, " AND ")
}

// renderInsert returns the statement for a number of records.
func (u *upsert) renderInsert(d dialect, records int) string {
	rows, places := make([]string, records), make([]string, len(u.columns))
	for row := range rows {
		for i := range places {
			places[i] = d.placeholder(row*len(places) + i)
		}
		rows[row] = strings.Join(places, ", ")
	}
	var set []string
	for _, c := range u.columns[len(u.keys):] {
		name := d.quote("", c.name)
		if d == mysql {
			set = append(set, name+" = VALUES("+name+")")
		} else {
			set = append(set, name+" = excluded."+name)
		}
	}
	// The alias is for a table that is itself named "excluded".
	alias, conflict := " AS t", "ON CONFLICT ("+d.quote(", ", u.keys...)+") DO "
	switch {
	case d == mysql:
		if set == nil { // INSERT IGNORE would also ignore bad data
			set = []string{d.quote(" = ", u.keys[0], u.keys[0])}
		}
		alias, conflict = "", "ON DUPLICATE KEY UPDATE "
	case set == nil:
		conflict += "NOTHING"
	default:
		conflict += "UPDATE SET "
	}
	return fmt.Sprintf("INSERT INTO %s%s (%s) VALUES (%s) %s%s", u.quotedTable(d), alias,
		d.quote(", ", namesOf(u.columns)...), strings.Join(rows, "), ("), conflict, strings.Join(set, ", "))
}

// needs is a part of the remedy for errors of the database.
func (u *upsert) needs() string {
	return fmt.Sprintf("that table %s has the columns (%s) and a primary or unique key of exactly (%s)",
		u.table, strings.Join(namesOf(u.columns), ", "), strings.Join(u.keys, ", "))
}

// check returns an error if the statements would not do what they should. MySQL's upsert names no
// key: without the right one it adds rows, and with a second one it updates the wrong row.
func (u *upsert) check(ctx context.Context, d dialect, tx session) error {
	if d == unknown {
		return problem{errors.New("the database is not known to be PostgreSQL, MariaDB or SQLite"),
			"use sqlsink.New with a statement of your own, in place of an upsert"}
	}
	if d != mysql {
		return nil
	}
	keys, err := uniqueKeys(ctx, tx, u.quotedTable(d))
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
