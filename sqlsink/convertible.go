package sqlsink

import (
	"database/sql"
	"database/sql/driver"
	"encoding"
	"encoding/json/jsontext"
	"fmt"
	"reflect"
	"strings"
	"time"
)

// convertible is a duration, a Timestamp of Protobuf, or a slice. Its usual form is a number or
// JSON, which a column for such values refuses or misreads. The other forms are text or a time,
// which mean the same with any driver, and whether or not the statement is prepared.
type convertible struct {
	usual any
	value any // a time.Duration, a time.Time, or the reflect.Value of a slice or an array
}

// orConvertible takes an addressable value with its usual form.
func orConvertible(v reflect.Value, usual any) any {
	text, _ := usual.(string)
	switch p := v.Addr().Interface().(type) {
	case *time.Duration:
		return convertible{usual, *p}
	case *sql.Null[time.Duration]:
		if p.Valid {
			return convertible{usual, p.V}
		}
	case driver.Valuer, encoding.TextMarshaler, *jsontext.Value: // the type has chosen its form
	case interface{ AsTime() time.Time }:
		if strings.HasPrefix(text, "{") {
			return convertible{usual, p.AsTime()}
		}
	default:
		isList := v.Kind() == reflect.Slice || v.Kind() == reflect.Array
		if isList && strings.HasPrefix(text, "[") {
			return convertible{usual, v}
		}
	}
	return usual
}

func (c convertible) fit(t *columnType) (any, error) {
	if list, isList := c.value.(reflect.Value); isList && t.isArray {
		element := *t
		element.isArray = false
		return arrayText(list, &element)
	}
	switch value := c.value.(type) {
	case time.Duration:
		switch t.kind {
		case intervalColumn, clockColumn:
			return clockText(value), nil
		case zonedClockColumn:
			return clockText(value) + "+00", nil
		}
	case time.Time:
		switch t.kind {
		case timeColumn, dateColumn:
			return embeddedTime(value).fit(t)
		}
	}
	return c.usual, nil
}

// clockText returns a text such as -100:01:30.000000. The databases keep no nanoseconds.
func clockText(d time.Duration) string {
	sign, micros := "", d.Microseconds()
	if micros < 0 {
		sign, micros = "-", -micros
	}
	seconds := micros / 1e6
	return fmt.Sprintf("%s%02d:%02d:%02d.%06d", sign, seconds/3600, seconds/60%60, seconds%60, micros%1e6)
}

// arrayText returns the literal of an array of PostgreSQL.
func arrayText(list reflect.Value, t *columnType) (string, error) {
	texts := make([]string, list.Len())
	for i := range texts {
		var err error
		if texts[i], err = elementText(list.Index(i), t); err != nil {
			return "", fmt.Errorf("element %d: %w", i, err)
		}
	}
	return "{" + strings.Join(texts, ",") + "}", nil
}

var escapeElement = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// elementText converts an element like a field for a column of that type.
func elementText(v reflect.Value, t *columnType) (string, error) {
	if v.Kind() == reflect.Interface && !v.IsNil() && t.kind != jsonColumn { // a string would get quotes
		inner := reflect.New(v.Elem().Type()).Elem()
		inner.Set(v.Elem())
		v = inner
	}
	arg, err := column{}.argument(nil, v.Addr().Interface())
	if c, ok := arg.(convertible); ok && t.kind != jsonColumn {
		if list, isList := c.value.(reflect.Value); isList { // a further dimension
			return arrayText(list, t)
		}
	}
	if err == nil {
		arg, err = t.form(arg)
	}
	if err == nil {
		arg, err = t.keep(arg, 0)
	}
	if err != nil {
		return "", err
	}
	var text string
	switch arg := arg.(type) {
	case nil:
		return "NULL", nil
	case []byte:
		text = string(arg) // a Valuer may return text as bytes
		if t.kind == binaryColumn {
			text = fmt.Sprintf(`\x%x`, arg)
		}
	case time.Time:
		text = arg.Format(time.RFC3339Nano)
	case float64:
		text = floatText(arg)
	default:
		text = fmt.Sprint(arg)
	}
	return `"` + escapeElement.Replace(text) + `"`, nil
}
