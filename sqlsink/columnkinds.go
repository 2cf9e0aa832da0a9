package sqlsink

import (
	"encoding/json/jsontext"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// columnKind groups the SQL types that take the same form of an argument.
type columnKind int

const (
	otherColumn columnKind = iota
	textColumn
	paddedColumn // CHAR(n) or BINARY(n)
	enumColumn   // of MySQL
	jsonColumn
	uuidColumn
	binaryColumn
	decimalColumn // also an integer
	realColumn    // a float of 32 bits
	doubleColumn
	dateColumn
	timeColumn       // a date with a time
	clockColumn      // a time of day
	zonedClockColumn // a time of day with a zone
	intervalColumn
)

// unlimited is the length or scale of a type that has none.
const unlimited = 1 << 20

// columnType says which values a column keeps. For an array, it describes the elements.
type columnType struct {
	dialect  dialect
	declared string
	kind     columnKind
	length   int // of text in characters, or of BINARY in bytes
	scale    int // digits after the point, of a number or of seconds
	isArray  bool

	isKey          bool
	isSessionBound bool
	mergesKeys     bool // the database may find two different texts equal
	roundsTimes    bool // as opposed to cutting them
}

var typeArguments = regexp.MustCompile(`\((\d+)(?:, *(-?\d+))?\)`)

// parseType takes a type as the database prints it, such as "timestamp(3) with time zone".
func (d dialect) parseType(declared string) columnType {
	t := columnType{dialect: d, declared: declared, length: unlimited, scale: unlimited}
	name := strings.ToLower(declared)
	var first, second int
	arguments := typeArguments.FindStringSubmatch(name)
	if arguments != nil {
		first, _ = strconv.Atoi(arguments[1])
		second, _ = strconv.Atoi(arguments[2]) // 0 if it is missing
		name = strings.Replace(name, arguments[0], "", 1)
	}
	t.kind = d.kindOf(name)
	switch t.kind {
	case textColumn, paddedColumn:
		if arguments != nil {
			t.length = first
		}
	case decimalColumn:
		if arguments != nil || name != "numeric" {
			t.scale = second
		}
	case realColumn, doubleColumn:
		if arguments != nil && arguments[2] != "" { // FLOAT(7,2) of MySQL
			t.kind, t.scale = decimalColumn, second
		}
	case timeColumn, clockColumn, zonedClockColumn, intervalColumn:
		t.scale = first
		if arguments == nil && d == postgres {
			t.scale = maxTimeScale
		}
	}
	return t
}

// columnKinds has the first words of types.
var columnKinds = map[columnKind][]string{
	textColumn:     {"text", "varchar", "tinytext", "mediumtext", "longtext"},
	paddedColumn:   {"character", "char", "bpchar", "binary"},
	enumColumn:     {"enum"},
	jsonColumn:     {"json", "jsonb"},
	uuidColumn:     {"uuid"},
	binaryColumn:   {"bytea", "varbinary", "tinyblob", "blob", "mediumblob", "longblob"},
	decimalColumn:  {"numeric", "decimal", "tinyint", "smallint", "mediumint", "int", "integer", "bigint", "year"},
	realColumn:     {"real", "float"},
	doubleColumn:   {"double"},
	dateColumn:     {"date"},
	clockColumn:    {"time"},
	intervalColumn: {"interval"},
}

// kindOf takes the name of a type in lower case, without its numbers.
func (d dialect) kindOf(name string) columnKind {
	word, _, _ := strings.Cut(strings.ReplaceAll(name, "(", " "), " ")
	switch {
	case name == "character varying":
		return textColumn
	case name == "time with time zone":
		return zonedClockColumn
	case name == "date" && d == sqlite: // there it holds a whole time
		return textColumn
	}
	for kind, words := range columnKinds {
		if slices.Contains(words, word) {
			return kind
		}
	}
	if strings.HasPrefix(word, "time") || strings.HasPrefix(word, "datetime") {
		return timeColumn
	}
	return otherColumn
}

// isInstant reports whether the column is a TIMESTAMP of MySQL, which reads a time in the zone of
// the session.
func (t *columnType) isInstant() bool {
	return t.dialect == mysql && strings.HasPrefix(t.declared, "timestamp")
}

// fitter is an argument whose form depends on the type of its column.
type fitter interface {
	fit(*columnType) (any, error)
}

// jsonString is a string from MarshalJSON, with its quotes. Only a JSON column needs them.
type jsonString string

func (s jsonString) fit(t *columnType) (any, error) {
	if t.kind == jsonColumn && !t.isArray {
		return string(s), nil
	}
	text, err := jsontext.AppendUnquote(nil, s)
	return string(text), err
}

// embeddedTime is the time of a wrappedTime, in its own zone.
type embeddedTime time.Time

func (e embeddedTime) fit(t *columnType) (any, error) {
	at := time.Time(e)
	switch t.kind {
	case timeColumn, clockColumn, zonedClockColumn:
		return at.UTC(), nil
	case dateColumn: // UTC could move it to another day
		if t.isKey && !isMidnight(at) {
			return nil, errTimeOfDay
		}
		return at.Format(time.DateOnly), nil
	}
	// Each driver has its own format for a time, which would differ from the rows of 0.4.0.
	return at.UTC().Format(time.RFC3339Nano), nil
}
