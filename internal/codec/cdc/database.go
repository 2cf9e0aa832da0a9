package cdc

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// database is where an event is from. Keys and most flat rows do not name it.
type database uint8

const (
	unnamed database = iota
	postgreSQL
	mySQL // or MariaDB
	mongoDB
	otherDatabase
)

// databaseOf reads source.connector.
func databaseOf(connector value) database {
	switch string(unquote(connector)) {
	case "", "null":
		return unnamed
	case "postgresql":
		return postgreSQL
	case "mysql", "mariadb":
		return mySQL
	case "mongodb":
		return mongoDB
	}
	return otherDatabase
}

// reading is a Reader at one record.
type reading struct {
	*Reader
	database database
}

// mayBe reports whether the record can be from a database.
func (r reading) mayBe(d database) bool { return r.database == d || r.database == unnamed }

const (
	fullIdentity = "run ALTER TABLE with REPLICA IDENTITY FULL"
	fullImage    = "set binlog_row_image=FULL"
	reselect     = "add ReselectColumnsPostProcessor to the connector's post.processors"
)

// unavailable is the error for Debezium's placeholder.
func (r reading) unavailable() error {
	remedy := reselect
	switch r.database {
	case postgreSQL:
		remedy = fullIdentity
	case mySQL:
		remedy = fullImage
	case unnamed:
		remedy = fmt.Sprintf("in PostgreSQL %s, in MySQL and MariaDB %s, and for other databases %s",
			fullIdentity, fullImage, reselect)
	}
	return fmt.Errorf("its value is unavailable, because the database does not log large values that an update "+
		"leaves as they are: remove the field, or skip this record; for later events, %s", remedy)
}

const declareUnsigned = `if the column is a BIGINT UNSIGNED of MySQL or MariaDB, tag the field debezium:"unsigned", ` +
	"or set column.propagate.source.type for it, or bigint.unsigned.handling.mode=precise"

func (s *schema) mayBeBigint() bool {
	return s.Name == "" && (s.Type == "" || s.Type == "int64" || s.Type == "long" || s == asText)
}

// unsigned returns what a negative number stands for. By default, MySQL's BIGINT UNSIGNED arrives
// as the int64 with the same bits. Only a tag or the column's type says that it is one.
func (r reading) unsigned(raw value, s *schema, t tag, to reflect.Value) value {
	column := strings.ToUpper(s.Parameters.Column)
	isDeclared := strings.Contains(column, "UNSIGNED") || column == "SERIAL" || column == "" && t.isUnsigned
	if !isDeclared || !s.mayBeBigint() {
		return raw
	}
	n, err := strconv.ParseInt(string(raw), 10, 64)
	if err != nil || n == 0 {
		return raw
	}
	// State may be stored under the negative number, and a foreign key must still find it.
	if !t.isUnsigned && !to.CanUint() && (r.isKey || to.CanInt() || to.Kind() == reflect.String) {
		if !r.wasUnsigned.Load() && !r.wasUnsigned.Swap(true) {
			r.notice("unsigned", fmt.Sprintf("%d of an unsigned column arrives as %d, and in %v of %v it stays negative",
				uint64(n), n, to.Type(), r.row), `use a uint64, or tag a string debezium:"unsigned"; `+
				"keys then get other values, so reset state that was stored under the old ones")
		}
		return raw
	}
	return strconv.AppendUint(nil, uint64(n), 10)
}
