package cdc

import (
	"bytes"
	"cmp"
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/kolkstreams/kolk/internal/codec/connect"
)

// In a flat row, a field Deleted reads a column "deleted" if there is one. A value with neither
// __deleted nor any of the struct's columns fails, such as a heartbeat or an event of the
// CloudEventsConverter.
//
// With schemas and column.propagate.source.type, a BIGINT UNSIGNED is read into a uint64 without a
// tag. A signed integer or a string stays negative, with a notice. Smaller unsigned types always
// arrive correctly. Without schemas, an untagged string that looks like a base64 decimal has a
// notice.

// layout says which field of a struct reads which column.
type layout struct {
	fields        []*field
	exact, folded map[string]int
}

type field struct {
	name      string
	index     []int
	tag       tag
	isNoticed atomic.Bool // that its column is missing
	wasEmpty  atomic.Bool // see checkArrays
	wasBase64 atomic.Bool // see checkText
}

// tag says what a missing schema would have said.
type tag struct {
	unit       time.Duration
	scale      string
	isText     bool
	isUnsigned bool
}

var tags = map[string]tag{
	"": {}, "text": {isText: true}, "unsigned": {isUnsigned: true}, "days": {unit: connect.Day},
	"millis": {unit: time.Millisecond}, "micros": {unit: time.Microsecond}, "nanos": {unit: time.Nanosecond},
}

func parseTag(text string) (t tag, ok bool) {
	text = strings.ToLower(strings.ReplaceAll(text, " ", ""))
	if scale, ok := strings.CutPrefix(text, "scale="); ok {
		_, err := strconv.Atoi(scale)
		return tag{scale: scale}, err == nil
	}
	t, ok = tags[text]
	return t, ok
}

// hasColumns reports whether t is a struct that is read field by field.
func hasColumns(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !isSQLNull(t) &&
		!reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// isSQLNull reports whether t is a value and a field Valid, like sql.NullString.
func isSQLNull(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.PkgPath() == "database/sql" && strings.HasPrefix(t.Name(), "Null")
}

func isNullable(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map || isSQLNull(t)
}

func (r *Reader) addLayouts(t reflect.Type) error {
	if _, ok := r.structs[t]; ok {
		return nil
	}
	switch r.structs[t] = nil; {
	case t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice:
		return r.addLayouts(t.Elem())
	case isSQLNull(t):
		return r.addLayouts(t.Field(0).Type)
	case hasColumns(t):
		r.structs[t] = &layout{exact: make(map[string]int), folded: make(map[string]int)}
		return r.addFields(r.structs[t], t, nil)
	}
	return nil
}

func (r *Reader) addFields(l *layout, t reflect.Type, path []int) error {
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		index, isEmbedded := slices.Concat(path, f.Index), f.Anonymous && name == ""
		name = cmp.Or(name, f.Name)
		_, isTaken := l.exact[name]
		var err error
		switch tag, ok := parseTag(f.Tag.Get("debezium")); {
		case isEmbedded && hasColumns(f.Type):
			err = r.addFields(l, f.Type, index)
		case isEmbedded:
			err = errors.New("only a plain struct can be embedded: give the field a name, or remove the pointer")
		case !f.IsExported() || name == "-":
		case !ok:
			err = fmt.Errorf("the tag debezium:%q is unknown: use days, millis, micros, nanos, scale=N, text or unsigned",
				f.Tag.Get("debezium"))
		case isTaken:
			err = fmt.Errorf("another field also reads the column %s: remove one", name)
		default:
			if l.exact[name] = len(l.fields); !strings.Contains(options, "case:strict") {
				l.folded[string(fold(nil, []byte(name)))] = len(l.fields)
			}
			l.fields = append(l.fields, &field{name: name, index: index, tag: tag})
			err = r.addLayouts(f.Type)
		}
		if err != nil {
			return fmt.Errorf("field %s of %v: %w", f.Name, t, err)
		}
	}
	return nil
}

func fold(dst, name []byte) []byte {
	for _, c := range string(name) {
		if c != '_' && c != '-' && c != ' ' {
			dst = utf8.AppendRune(dst, unicode.ToLower(c))
		}
	}
	return dst
}

// readsAny reports whether an object has a column for one of the fields.
func (l *layout) readsAny(raw value) (found bool) {
	_ = each(raw, func(name []byte, _ value) { // the caller has checked the syntax
		if !found {
			_, found = l.exact[string(name)]
		}
		if !found {
			_, found = l.folded[string(fold(make([]byte, 0, 64), name))]
		}
	})
	return found
}

// match is the column of a field.
type match struct {
	name, raw            []byte
	position             int // among the columns
	isExact, isAmbiguous bool
}

// isAdded reports whether a name is like those that Debezium adds to a flat row. A field Deleted
// reads the table's column deleted, and not __deleted.
func isAdded(name []byte) bool { return bytes.HasPrefix(name, []byte("__")) }

// columns reads an object into a struct. It reports all bad columns at once, so that one edit of
// the struct is enough.
func (r reading) columns(raw value, s *schema, v reflect.Value) error {
	l := r.structs[v.Type()]
	if len(l.fields) == 0 && v.NumField() > 0 {
		return misfitf("%v has no field for a column: export its fields", v.Type())
	}
	matches := slices.Grow(make([]match, 0, 16), len(l.fields))[:len(l.fields)]
	count, found := 0, 0
	err := each(raw, func(name []byte, x value) {
		position := count
		count++
		if i, ok := l.exact[string(name)]; ok {
			matches[i] = match{name: name, raw: x, position: position, isExact: true}
		} else if i, ok := l.folded[string(fold(make([]byte, 0, 64), name))]; ok && !matches[i].isExact {
			switch m := &matches[i]; {
			case m.raw == nil, isAdded(m.name) && !isAdded(name):
				*m = match{name: name, raw: x, position: position}
			case isAdded(m.name) == isAdded(name):
				m.isAmbiguous = true
			}
		}
	})
	if err != nil {
		return err
	}
	var errs []error
	for i, m := range matches {
		f := l.fields[i]
		switch to := v.FieldByIndex(f.index); {
		case m.isAmbiguous:
			errs = append(errs, misfitf("field %s fits several of the columns %s: name one in a json tag", f.name, names(raw)))
		case m.raw != nil:
			found++
			if err := r.set(m.raw, s.fieldAt(m.position, m.name), f.tag, to); err != nil {
				errs = append(errs, inColumn(string(m.name), err))
			} else if reflect.Indirect(to).Kind() == reflect.String {
				r.checkText(f, m.raw, s)
			}
		case !isNullable(to.Type()):
			errs = append(errs, misfitf("field %s is none of the columns %s: name its column in a json tag, "+
				"or make it a pointer if only some events have the column", f.name, names(raw)))
		case !f.isNoticed.Swap(true):
			r.notice(f.name, fmt.Sprintf("field %s of %v is none of the columns %s, so it is nil", f.name, v.Type(), names(raw)),
				"name its column in a json tag, unless only some events have the column")
		}
	}
	if r.isKey && found < count && errs == nil {
		return misfitf("the key has the columns %s: give %v a field for each, or different rows would replace each other",
			names(raw), v.Type())
	}
	return errors.Join(errs...)
}
