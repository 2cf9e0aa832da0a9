package spelling

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/kolkstreams/kolk/serde"
)

// Keys spells the decoded keys of one serde. It binds no serde, so it never waits for a registry.
type Keys struct {
	opts   json.Options
	isUUID bool
}

// KeysOf returns the Keys of a serde.Serde of any type. With nil, all fields of a key are shown.
func KeysOf(keySerde any) Keys {
	var name string
	if keySerde != nil {
		name = serde.Name(keySerde)
	}
	return Keys{opts: Options(name), isUUID: name == serde.Name(serde.UUID())}
}

// JSON returns a key as JSON. A string that is no UTF-8 is Raw.
func (k Keys) JSON(key any) jsontext.Value {
	if id, ok := key.([16]byte); ok && k.isUUID {
		text, _ := serde.UUID().Encode(nil, id) // each value is a UUID
		key = string(text)
	}
	if v := reflect.ValueOf(key); v.Kind() == reflect.String && !utf8.ValidString(v.String()) {
		return Raw([]byte(v.String()))
	}
	out, err := json.Marshal(key, k.opts, jsontext.AllowInvalidUTF8(true))
	if err != nil { // its own marshaler has failed, which must not hide the row
		out, _ = jsontext.AppendQuote(nil, fmt.Sprint(key))
	}
	return out
}

// Parse reads a key that is written as Plain of its JSON. The names of fields may have any case.
func (k Keys) Parse(text string, t reflect.Type) (any, error) {
	if t.Kind() == reflect.String {
		if raw, ok, err := ParseRaw([]byte(text)); ok && err == nil {
			text = string(raw)
		}
		return reflect.ValueOf(text).Convert(t).Interface(), nil
	}
	if k.isUUID {
		return serde.UUID().Decode([]byte(text))
	}
	key, err := Unmarshal([]byte(text), t, k.opts)
	if err == nil {
		return key, nil
	}
	quoted, _ := jsontext.AppendQuote(nil, text) // a time, for one, is a string in JSON
	if key, err := Unmarshal(quoted, t, k.opts); err == nil {
		return key, nil
	}
	return nil, fmt.Errorf("write a key of type %v as JSON, in the form %s: %w", t,
		Plain(k.JSON(reflect.Zero(t).Interface())), err)
}

// longest is the number of bytes at which Short cuts a key.
const longest = 200

// Short returns the JSON of a key for a report. A key that was cut ends with "…", before its quote.
func (k Keys) Short(key any) string {
	whole := k.JSON(key)
	text := Plain(whole)
	if len(text) <= longest {
		return string(whole)
	}
	text = strings.ToValidUTF8(text[:longest], "") + "…"
	if whole.Kind() != '"' {
		return text
	}
	quoted, _ := jsontext.AppendQuote(nil, text) // it is valid UTF-8
	return string(quoted)
}

// Unquoted returns a result of Short as Parse takes it. Earlier releases report strings with the
// quotes of Go, which include those of Short.
func Unquoted(short string) string {
	if text, err := strconv.Unquote(short); err == nil {
		return text
	}
	return short
}
