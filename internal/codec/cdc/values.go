package cdc

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/base64"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/kolkstreams/kolk/internal/codec/connect"
)

// set reads the value of a column into v.
func (r reading) set(raw value, s *schema, t tag, v reflect.Value) (err error) {
	kind := raw.Kind()
	switch {
	case kind == 'n' && isNullable(v.Type()):
		return nil
	case kind == 'n':
		return fmt.Errorf("it is NULL: use *%v in place of %[1]v", v.Type())
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return r.set(raw, s, t, v.Elem())
	case isSQLNull(v.Type()):
		v.Field(1).SetBool(true)
		return r.set(raw, s, t, v.Field(0))
	case isUnavailable(raw):
		return r.unavailable()
	case s == asText:
		raw = fromText(raw, v.Type())
	}
	switch {
	case isByteArray(v.Type()):
		return setArray(raw, s, t, v)
	case r.isKey && isBinary(s) && v.Kind() != reflect.Slice:
		return errBinaryKey(v.Type())
	case raw.Kind() == '0' && raw[0] == '-':
		raw = r.unsigned(raw, s, t, v)
	}
	switch p := v.Addr().Interface().(type) {
	case *time.Time:
		*p, err = instant(raw, s, t)
	case *time.Duration:
		*p, err = duration(raw, s, t)
	case *value:
		if text := value(unquote(raw)); (s.Type == "" || s.Name == "io.debezium.data.Json") && text.IsValid() {
			raw = text
		}
		*p = raw.Clone()
	case *big.Rat:
		var n *big.Rat
		if n, err = number(raw, s, t, v.Type()); err == nil {
			*p = *n
		}
	case encoding.TextUnmarshaler:
		err = setText(raw, s, t, p)
	default:
		err = r.setKind(raw, s, t, v)
	}
	return err
}

func (r reading) setKind(raw value, s *schema, t tag, v reflect.Value) error {
	from, to := raw.Kind(), v.Kind()
	switch {
	case to == reflect.String:
		text, err := textOf(raw, s, t, v.Type())
		v.SetString(text)
		return err
	case v.CanInt() || v.CanUint() || v.CanFloat():
		return r.setNumber(raw, s, t, v)
	case to == reflect.Bool && (from == 't' || from == 'f' || string(raw) == "0" || string(raw) == "1"):
		v.SetBool(from == 't' || raw[0] == '1') // MySQL's BOOLEAN is a number
		return nil
	case to == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 && from == '"':
		b, err := base64.StdEncoding.AppendDecode([]byte{}, unquote(raw))
		if err != nil || s.Type == "string" {
			return misfitf("it is text, not bytes: use a string, or set binary.handling.mode=bytes")
		}
		v.SetBytes(b)
		return nil
	case to == reflect.Slice && from == '[':
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		var failed error
		err := each(raw, func(_ []byte, x value) {
			if n := v.Len(); failed == nil {
				v.Grow(1)
				v.SetLen(n + 1)
				failed = r.set(x, cmp.Or(s.Items, unknown), t, v.Index(n))
			}
		})
		return cmp.Or(err, failed)
	case to == reflect.Struct && from == '{':
		return r.columns(raw, s, v)
	case to == reflect.Map && from == '{',
		(to == reflect.Map || to == reflect.Slice || to == reflect.Struct) && from == '"' && s.Type != "bytes":
		return json.Unmarshal(unquote(raw), v.Addr().Interface(), json.MatchCaseInsensitiveNames(true))
	}
	return otherType(raw, s, v.Type())
}

var goTypes = map[byte]string{
	'"': "a string", '0': "a number", 't': "a bool", 'f': "a bool", '[': "a slice", '{': "a struct",
}

func otherType(raw value, s *schema, t reflect.Type) error {
	fits := goTypes[byte(raw.Kind())]
	switch logical, isTime := timeOf(s); {
	case logical.IsInstant():
		fits = "a time.Time"
	case isTime:
		fits = "a time.Duration"
	case s.Name == connect.Decimal || s.Name == connect.VariableScaleDecimal:
		fits = "a *big.Rat"
	case s.Type == "bytes":
		fits = "a []byte"
	}
	return misfitf("%v cannot hold its %s: use %s", t, cmp.Or(s.Name, s.Type, "value"), fits)
}

// textOf returns a string, or the digits of a number in any of Debezium's forms.
func textOf(raw value, s *schema, t tag, to reflect.Type) (string, error) {
	_, isTime := timeOf(s)
	switch kind := raw.Kind(); {
	case kind == '"' && (s.Name == connect.Decimal || s.Type == "" && t.scale != "" && isBase64(raw)):
		scale, err := strconv.Atoi(cmp.Or(s.Parameters.Scale, t.scale))
		if err != nil {
			return "", fmt.Errorf("read the scale of the decimal: %w", err)
		}
		unscaled, err := base64.StdEncoding.AppendDecode(nil, unquote(raw))
		if err != nil {
			return "", err
		}
		return connect.Text(unscaled, scale)
	case kind == '"' && s.Type != "bytes", kind == '0' && !isTime:
		return string(unquote(raw)), nil
	case kind == '{':
		var d struct {
			Scale *int   `json:"scale"`
			Value []byte `json:"value"`
		}
		if json.Unmarshal(raw, &d) == nil && d.Scale != nil && d.Value != nil {
			return connect.Text(d.Value, *d.Scale)
		}
		if s.Name == connect.VariableScaleDecimal {
			return "", errors.New("the decimal lacks its scale or its value")
		}
	}
	return "", otherType(raw, s, to)
}

func isBase64(raw value) bool {
	b, err := base64.StdEncoding.Strict().AppendDecode(make([]byte, 0, 32), unquote(raw))
	return err == nil && len(b) > 0
}

// mayBeUnscaled reports whether nothing tells a string from the bytes of a decimal. Even "1234" is
// valid base64.
func mayBeUnscaled(raw value, s *schema, t tag) bool {
	return s.Type == "" && t.scale == "" && !t.isText && raw.Kind() == '"' && isBase64(raw)
}

const enableSchemas = "or let the connector write a new topic with schemas.enable=true"

var errNoScale = errors.New("it may be a decimal in base64, and JSON without schemas does not have the scale: " +
	`tag the field debezium:"scale=N" for NUMERIC(p,N) or DECIMAL(p,N), or debezium:"text" if it is text, as with ` +
	"decimal.handling.mode=string; " + enableSchemas)

// checkText is for a string field, which takes any text. Short base64 with padding is seldom meant.
func (r *Reader) checkText(f *field, raw value, s *schema) {
	if len(raw) <= 26 && bytes.HasSuffix(raw, []byte(`="`)) && mayBeUnscaled(raw, s, f.tag) && !f.wasBase64.Swap(true) {
		problem, remedy, _ := strings.Cut(errNoScale.Error(), ": ")
		r.notice("text "+f.name, "the string field "+f.name+" gets its column as it comes, but "+problem, remedy)
	}
}

func setText(raw value, s *schema, t tag, to encoding.TextUnmarshaler) error {
	text, err := textOf(raw, s, t, reflect.TypeOf(to).Elem())
	if err != nil {
		return err
	}
	// The decimals of math/big and of the common libraries have this method.
	if _, isNumber := to.(interface{ Sign() int }); isNumber && mayBeUnscaled(raw, s, t) {
		return errNoScale
	}
	return to.UnmarshalText([]byte(text))
}

func number(raw value, s *schema, t tag, to reflect.Type) (*big.Rat, error) {
	if mayBeUnscaled(raw, s, t) {
		return nil, errNoScale
	}
	text, err := textOf(raw, s, t, to)
	if err != nil {
		return nil, err
	}
	n, err := connect.ParseRat(text)
	if err != nil {
		return nil, fmt.Errorf("%w: use a string", err)
	}
	return n, nil
}

// setNumber refuses NaN and infinity, because stores keep rows as JSON.
func (r reading) setNumber(raw value, s *schema, t tag, v reflect.Value) error {
	switch {
	case string(raw) == `"Infinity"`:
		t.isText = true // it is valid base64
	case raw.Kind() != '0':
	case v.CanInt():
		if n, err := strconv.ParseInt(string(raw), 10, v.Type().Bits()); err == nil {
			v.SetInt(n)
			return nil
		}
	case v.CanFloat():
		if f, err := strconv.ParseFloat(string(raw), v.Type().Bits()); err == nil {
			v.SetFloat(f)
			return nil
		}
	}
	n, err := number(raw, s, t, v.Type())
	if err != nil {
		return err
	}
	switch f, _ := n.Float64(); {
	case v.CanFloat() && !math.IsInf(f, 0) && !v.OverflowFloat(f):
		v.SetFloat(f)
	case v.CanInt() && n.IsInt() && n.Num().IsInt64() && !v.OverflowInt(n.Num().Int64()):
		v.SetInt(n.Num().Int64())
	case v.CanUint() && n.IsInt() && n.Num().IsUint64() && !v.OverflowUint(n.Num().Uint64()):
		v.SetUint(n.Num().Uint64())
	case v.CanUint() && n.Sign() < 0 && n.IsInt():
		remedy := "use a signed type"
		if r.mayBe(mySQL) && s.mayBeBigint() && s.Parameters.Column == "" {
			remedy += "; " + declareUnsigned + ", and use a uint64"
			if r.structs[r.row] == nil {
				remedy += "; for a tag in a key, use a struct with the column as its only field"
			}
		}
		return fmt.Errorf("%v cannot hold %v: %s", v.Type(), n.Num(), remedy)
	default:
		return fmt.Errorf("%v cannot hold %v: use a larger type, such as *big.Rat", v.Type(), f)
	}
	return nil
}
