package sqlsink

import (
	"cmp"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// Upsert is like UpsertWith with KeyFromValue: a key column takes the value's field of its name
// rather than the record's key. Prefer UpsertWith, which continues at the same offsets.
//
// A tombstone is a failed record if a key column comes from the value, or if the key may be a
// session and keyColumns lack one of its bounds. A notice says so at the start.
//
// In key columns, Upsert widens a float32 bit by bit, keeps the quotes of a string from
// MarshalJSON, and writes a struct that embeds time.Time as text with its zone. UpsertWith does
// not, so it needs a new table for such keys.
//
// Without KeyFromValue, UpsertWith also needs a new table if the value's field has differed from
// the record's key.
func Upsert[K comparable, V any](db *sql.DB, t topology.Topic[K, V], table string,
	keyColumns ...string) (*Sink, error) {
	s, err := upsertSink(db, t, UpsertConfig{Table: table, Key: keyColumns, KeyFromValue: true})
	if err != nil {
		return nil, err
	}
	s.upsert.isInferred = true
	for i := range keyColumns {
		s.upsert.columns[i].isPlain = true
	}
	return s, nil
}

// mayBeSession takes the type of a key, and the bytes that its serde needs for the window.
// window.KeySerde and rankings have no sessions.
func mayBeSession(key reflect.Type, tail int) bool {
	return isSameGeneric(key, reflect.TypeFor[window.Key[int]]()) && tail != span.TailOf(span.TimeTail{}) &&
		!isSameGeneric(key.Field(0).Type, reflect.TypeFor[topology.Slot[int]]())
}

// nameFor returns the name of a table's sink. Offsets are stored under it, so it must never change.
func nameFor(table string) string {
	if state.BadName(table, 100) == "" {
		return table
	}
	return fmt.Sprintf("%.80s-%.4x", regexp.MustCompile(`\W`).ReplaceAllString(table, "_"), sha256.Sum256([]byte(table)))
}

// upsert says how the records of a topic become rows of a table.
type upsert struct {
	table        string
	columns      []column // the key columns come first
	keys         []string
	keyOfValue   string // a key column that a tombstone lacks, if there is one
	missingBound string // of a key that may be a session
	isInferred   bool   // it comes from Upsert; see rowkeys.go
	hasSessions  bool   // the keys are known to be sessions, and both bounds are key columns

	// inserts and deletes tell the kinds of records apart. tableTypes has the texts to send.
	inserts, deletes [sqlite + 1]string
}

func newUpsert(key, value reflect.Type, c UpsertConfig) (*upsert, error) {
	table, keys := c.Table, c.Key
	ofValue := columnsOf(value, nil)
	for i := range ofValue {
		ofValue[i].name = cmp.Or(ofValue[i].name, "value")
	}
	switch {
	case len(keys) == 0:
		return nil, errors.New("there are no key columns; name those of the table's primary key")
	case len(ofValue) == 0 && pointee(value).NumField() > 0 &&
		!slices.ContainsFunc(reflect.VisibleFields(pointee(value)), reflect.StructField.IsExported):
		return nil, fmt.Errorf("%v has no exported fields; export those that are columns", value)
	}
	for _, name := range slices.Concat(strings.Split(table, "."), keys, namesOf(ofValue)) {
		if name == "" || strings.Contains(name, "\x00") {
			return nil, fmt.Errorf("the name %q is empty or has a zero byte; give the name that the database has", name)
		}
	}
	u, ofKey := &upsert{table: table, keys: slices.Clone(keys)}, columnsOf(key, nil)
	if err := cmp.Or(distinct(keys), distinct(namesOf(ofKey)), distinct(namesOf(ofValue)),
		u.choose(ofKey, ofValue, c.KeyFromValue), distinct(namesOf(u.columns))); err != nil {
		return nil, err
	}
	if name := omittedField(key, nil, ofKey); name != "" && u.keyOfValue == "" {
		return nil, fmt.Errorf("field %s of the key is no plain column, so different keys could share a row; "+
			"export it and name it in a db tag, embed it if it is a struct, or use sqlsink.New", name)
	}
	for _, d := range []dialect{postgres, mysql, sqlite} {
		u.inserts[d], u.deletes[d] = u.renderInsert(d, 1, nil), u.renderDelete(d, nil)
	}
	return u, nil
}

func namesOf(all []column) (names []string) {
	for _, c := range all {
		names = append(names, c.name)
	}
	return names
}

// distinct ignores case, as MySQL and SQLite do. SQLite would drop one of two values in silence.
func distinct(names []string) error {
	for i, name := range names {
		if hasName(names[:i], name) {
			return fmt.Errorf("column %q occurs twice, perhaps in another letter case; "+
				"correct the key columns, or rename a field with a db tag", name)
		}
	}
	return nil
}

func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

// choose finds the source of each key column. The rest of the value are the other columns.
func (u *upsert) choose(ofKey, ofValue []column, keyFromValue bool) error {
	known := slices.DeleteFunc(namesOf(slices.Concat(ofKey, ofValue)), func(n string) bool { return n == "" })
	take := func(from *[]column, name string) (c column, ok bool) {
		i := slices.Index(namesOf(*from), name)
		if i >= 0 {
			c, *from = (*from)[i], slices.Concat((*from)[:i], (*from)[i+1:])
		}
		return c, i >= 0
	}
	hasWindow := false
	for _, name := range u.keys {
		c, isOfKey := take(&ofKey, name)
		switch field, isField := take(&ofValue, name); {
		case isOfKey:
		case isField && keyFromValue:
			c, u.keyOfValue = field, name
		case isField && !slices.Contains(namesOf(ofKey), ""):
			return fmt.Errorf("no part of the record's key is left for key column %q; "+
				"set KeyFromValue to take the value's field", name)
		default:
			if c, isOfKey = take(&ofKey, ""); !isOfKey {
				return fmt.Errorf("no part of the record is left for key column %q; choose from %q, "+
					"and one name of your own for a key that is no struct", name, known)
			}
		}
		c.name, c.isOfKey, hasWindow = name, isOfKey, hasWindow || c.bound != nil
		u.columns = append(u.columns, c)
	}
	for _, c := range ofKey {
		if u.keyOfValue == "" && (c.bound == nil || !hasWindow) {
			return fmt.Errorf("different keys would overwrite and delete each other's rows; add %s to the key columns",
				cmp.Or(c.name, "a name for the record's key"))
		}
	}
	u.columns = append(u.columns, ofValue...)
	return nil
}

// statement takes pointers to the record's key and value.
func (u *upsert) statement(d dialect, r *kgo.Record, key, value any) (string, []any, error) {
	query, used := u.inserts[d], u.columns
	// A tombstone in Kafka Connect's wrapper has bytes, and is decoded as nil.
	if v := reflect.ValueOf(value).Elem(); r.Value == nil || v.Kind() == reflect.Pointer && v.IsNil() {
		if u.keyOfValue != "" {
			return "", nil, fmt.Errorf("it is a tombstone, but key column %q comes from the value; "+
				"if the record's key has the same content, use sqlsink.UpsertWith without KeyFromValue", u.keyOfValue)
		}
		if u.missingBound != "" {
			return "", nil, fmt.Errorf("it is the tombstone of a window, and that of a session could delete the row of "+
				"its successor; %s", u.boundRemedy())
		}
		query, used = u.deletes[d], used[:len(u.keys)]
	}
	args := make([]any, len(used))
	for i, c := range used {
		var err error
		if args[i], err = c.argument(key, value); err != nil {
			return "", nil, fmt.Errorf("column %q: %w", c.name, err)
		}
		if i < len(u.keys) && (args[i] == nil || c.isOfKey && r.Key == nil) {
			return "", nil, fmt.Errorf("key column %q is null, which identifies no row", c.name)
		}
	}
	return query, args, nil
}
