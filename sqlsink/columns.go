package sqlsink

import (
	"cmp"
	"database/sql/driver"
	"encoding"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"math/big"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/topology"
	"github.com/kolkstreams/kolk/window"
)

// column is a part of a record's key or value.
type column struct {
	name    string // empty for a key or value without fields
	isOfKey bool
	isPlain bool                     // it keeps the form of 0.4.0, or existing rows would not be found
	path    []int                    // of fields
	bound   func(windowed) time.Time // set for the start and the end of a window
}

type windowed interface {
	Start() time.Time
	End() time.Time
}

// columnsOf returns the parts of a type. It is at path, inside the types outer.
func columnsOf(t reflect.Type, path []int, outer ...reflect.Type) (all []column) {
	t = pointee(t)
	at := func(field int) []int { return append(slices.Clone(path), field) }
	switch {
	case slices.Contains(outer, t): // it embeds itself
		return nil
	case isSameGeneric(t, reflect.TypeFor[window.Key[int]]()):
		return append(columnsOf(t.Field(0).Type, at(0), outer...),
			column{name: "window_start", path: path, bound: windowed.Start},
			column{name: "window_end", path: path, bound: windowed.End})
	case isSameGeneric(t, reflect.TypeFor[topology.Slot[int]]()):
		return append(columnsOf(t.Field(0).Type, at(0), outer...), column{name: "slot", path: at(1)})
	case !hasColumns(t), isOpaque(t):
		return []column{{path: path}}
	}
	for i := range t.NumField() {
		f := t.Field(i)
		name, _, _ := strings.Cut(cmp.Or(f.Tag.Get("db"), f.Tag.Get("json")), ",")
		switch {
		case name == "-":
		case f.Anonymous && (name == "" || !f.IsExported()) && hasColumns(pointee(f.Type)):
			if !isOpaque(pointee(f.Type)) { // it has no fields to promote
				all = append(all, columnsOf(f.Type, at(i), append(outer, t)...)...)
			}
		case f.IsExported():
			all = append(all, column{name: cmp.Or(name, snakeCase(f.Name)), path: at(i)})
		}
	}
	return all
}

// omittedField names a field of the type at path that is in none of the columns, if there is one.
func omittedField(t reflect.Type, path []int, all []column) string {
	t = pointee(t)
	if slices.ContainsFunc(all, func(c column) bool { return c.bound == nil && slices.Equal(c.path, path) }) {
		return ""
	}
	if isSameGeneric(t, reflect.TypeFor[window.Key[int]]()) {
		return omittedField(t.Field(0).Type, append(path, 0), all)
	}
	for i := range t.NumField() {
		f, at := t.Field(i), append(path, i)
		isInside := func(c column) bool { return len(c.path) >= len(at) && slices.Equal(c.path[:len(at)], at) }
		isJSON := func(c column) bool { return c.bound == nil && slices.Equal(c.path, at) && mayHaveFields(f.Type) }
		if slices.ContainsFunc(all, isInside) && !slices.ContainsFunc(all, isJSON) { // JSON may leave fields out
			if name := omittedField(f.Type, at, all); name != "" {
				return name
			}
		} else if f.Type.Size() > 0 {
			return f.Name
		}
	}
	return ""
}

func mayHaveFields(t reflect.Type) bool {
	t = pointee(t)
	if isOpaque(t) {
		return false
	}
	return hasColumns(t) || t.Kind() == reflect.Interface || t.Kind() == reflect.Array && mayHaveFields(t.Elem())
}

func pointee(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

func isSameGeneric(t, instance reflect.Type) bool {
	name, _, _ := strings.Cut(instance.Name(), "[")
	return t.PkgPath() == instance.PkgPath() && strings.HasPrefix(t.Name(), name+"[")
}

// hasColumns is false for a struct that is one value, such as a time or a decimal.
func hasColumns(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return t.Kind() == reflect.Struct && !p.Implements(reflect.TypeFor[driver.Valuer]()) &&
		!p.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

var (
	afterWord    = regexp.MustCompile(`([\p{Ll}\d])(\p{Lu})`)
	afterAcronym = regexp.MustCompile(`(\p{Lu})(\p{Lu}(?:\p{Ll}{2}|[^\P{Ll}s]))`) // IDs is one word
)

func snakeCase(name string) string {
	return strings.ToLower(afterWord.ReplaceAllString(afterAcronym.ReplaceAllString(name, "${1}_$2"), "${1}_$2"))
}

// argument returns the column's content, given pointers to a record's key and value.
func (c column) argument(key, value any) (any, error) {
	if c.isOfKey {
		value = key
	}
	v := reflect.ValueOf(value)
	for path := c.path; v.IsValid(); {
		switch {
		case v.Kind() == reflect.Pointer:
			v = v.Elem()
		case len(path) > 0:
			v, path = v.Field(path[0]), path[1:]
		case c.bound != nil:
			w := v.Interface().(windowed)
			return boundArgument(w, c.bound(w)), nil
		default:
			return c.convert(v)
		}
	}
	return nil, nil
}

func (c column) convert(v reflect.Value) (any, error) {
	usualForm := exact
	if c.isPlain {
		usualForm = plain
	}
	usual, err := usualForm(v)
	if err != nil {
		return nil, err
	}
	return orConvertible(v, usual), nil
}

// plain converts an addressable value to a type that all drivers treat alike.
func plain(v reflect.Value) (any, error) {
	switch p := v.Addr().Interface().(type) {
	case driver.Valuer:
		value, err := p.Value()
		switch given := value.(type) {
		case time.Time: // as of sql.NullTime
			value = inUTC(given)
		case []byte: // the next record may reuse them before this one is written
			value = slices.Clone(given)
		}
		return value, err
	case *time.Time:
		return inUTC(*p), nil // SQLite compares times as text
	case *big.Rat: // the decimals of Avro and Debezium, whose own text is a fraction
		digits, isExact := p.FloatPrec()
		if !isExact {
			return nil, fmt.Errorf("%v is no decimal number", p)
		}
		return p.FloatString(digits), nil
	case *[16]byte: // of serde.UUID
		return uuidText(p), nil
	case *jsontext.Value:
		if len(*p) == 0 {
			return nil, nil
		}
		return string(*p), nil
	case encoding.TextMarshaler:
		text, err := p.MarshalText()
		return string(text), err
	}
	switch kind := v.Kind(); {
	case kind == reflect.String:
		return v.String(), nil
	case kind == reflect.Bool:
		return v.Bool(), nil
	case v.CanInt():
		return v.Int(), nil
	case v.CanUint():
		return v.Uint(), nil
	case v.CanFloat():
		return v.Float(), nil
	case kind == reflect.Interface && v.IsNil():
		return nil, nil
	case (kind == reflect.Slice || kind == reflect.Array) && v.Type().Elem() == reflect.TypeFor[byte]():
		return append([]byte{}, v.Bytes()...), nil // nil would be NULL
	}
	text, err := json.Marshal(v.Addr().Interface(), lenient.Defaults)
	return string(text), err
}
