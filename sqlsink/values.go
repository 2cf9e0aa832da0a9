package sqlsink

import (
	"bytes"
	"database/sql"
	"database/sql/driver"
	"encoding"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// exact is plain, with corrections for the types whose values that would change.
func exact(v reflect.Value) (any, error) {
	out, err := plain(v)
	if err != nil {
		return nil, err
	}
	switch p := v.Addr().Interface().(type) {
	case *sql.Null[float32]:
		if p.Valid {
			return widen(p.V), nil
		}
	case driver.Valuer, *jsontext.Value:
	case encoding.TextMarshaler:
		if at, ok := p.(wrappedTime); ok && isOnlyTime(at, out) {
			return embeddedTime(at.UTC().In(at.Location())), nil
		}
	default:
		if v.Kind() == reflect.Float32 {
			return widen(float32(v.Float())), nil
		}
		text, _ := out.(string)
		if v.Kind() != reflect.String && strings.HasPrefix(text, `"`) && marshalsJSON(v.Type()) {
			return jsonString(text), nil
		}
	}
	return out, nil
}

// widen returns the float64 with the same decimal digits, if a column of 32 bits rounds that to f.
func widen(f float32) float64 {
	wide, err := strconv.ParseFloat(strconv.FormatFloat(float64(f), 'g', -1, 32), 64)
	if err != nil || math.Abs(wide) > math.MaxFloat32 || float32(wide) != f {
		return float64(f)
	}
	return wide
}

// wrappedTime is a struct that embeds a time.Time.
type wrappedTime interface {
	json.Marshaler
	UTC() time.Time
	Location() *time.Location
}

// isOnlyTime is false for a type with a format of its own, such as a date, which UTC could move to
// another day. text is the result of its MarshalText.
func isOnlyTime(w wrappedTime, text any) bool {
	want, _ := w.UTC().In(w.Location()).MarshalJSON()
	got, err := w.MarshalJSON()
	return err == nil && bytes.Equal(got, want) && text == strings.Trim(string(want), `"`)
}

func marshalsJSON(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[json.MarshalerTo]())
}

// isOpaque reports whether a struct shows its content only as JSON, as a protobuf.Key does.
func isOpaque(t reflect.Type) bool {
	return hasColumns(t) && t.NumField() > 0 && marshalsJSON(t) &&
		!slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}
