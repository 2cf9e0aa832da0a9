package cdc

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"unicode/utf8"
)

func (r *Reader) key(raw value, s *schema, v reflect.Value) error {
	key := reading{Reader: r}
	if raw.Kind() != '{' { // the transformation ExtractField leaves the bare value
		return inColumn("of the key", key.set(raw, s, tag{}, v))
	}
	if r.structs[r.row] != nil {
		return key.columns(raw, s, v)
	}
	var name, only []byte
	count := 0
	if err := each(raw, func(n []byte, x value) { name, only, count = n, x, count+1 }); err != nil {
		return err
	}
	if count != 1 {
		return misfitf("the key has the columns %s: use a struct with all of them in place of %v", names(raw), r.row)
	}
	return inColumn(string(name), key.set(only, s.field(string(name)), tag{}, v))
}

// asText is the schema of all that the StringConverter writes. It is Java's toString of the value.
var asText = &schema{Type: "string"}

// isText reports whether a key is not from the JsonConverter. Both converters write a number alike.
func isText(src []byte) bool {
	switch raw := value(bytes.TrimPrefix(src, []byte("\ufeff"))); raw.Kind() {
	case '{', '"':
		return false
	case '0', 'n':
		return !raw.IsValid()
	}
	return true
}

const jsonKeys = "let the connector write a new topic with key.converter=org.apache.kafka.connect.json.JsonConverter"

// columnName also matches inside a value, since nothing is escaped. The key then has a column too
// many or twice, and fails.
var columnName = regexp.MustCompile(`(?:^|,)([^,=]+)=`)

// textKey reads "Struct{a=1,b=x}", or the bare value of a column.
//
// The StringConverter loses bytes and escapes nothing. So a key fails if it has a binary column
// with binary.handling.mode=bytes, or text such as "a,b=c" inside Struct{…}. A bare value, as after
// ExtractField, counts as JSON if it begins with { or ", or is null.
func (r *Reader) textKey(src []byte, v reflect.Value) error {
	isControl := func(c rune) bool { return c < ' ' && c != '\t' && c != '\n' && c != '\r' }
	switch {
	case !utf8.Valid(src) || bytes.ContainsFunc(src, isControl):
		return errors.New("the key is neither JSON nor text: " + jsonKeys)
	case bytes.Contains(src, []byte("[B@")) || bytes.Contains(src, []byte("ByteBuffer[pos=")):
		return fmt.Errorf("the StringConverter has left the bytes out of the key %.200q: %s", src, jsonKeys)
	}
	quote := func(dst, text []byte) []byte { dst, _ = jsontext.AppendQuote(dst, text); return dst } // it is UTF-8
	body, isStruct := bytes.CutPrefix(src, []byte("Struct{"))
	if !isStruct && r.structs[r.row] == nil {
		return r.key(quote(nil, src), asText, v)
	}
	body, isWhole := bytes.CutSuffix(body, []byte("}"))
	found := columnName.FindAllSubmatchIndex(body, -1)
	if !isStruct || !isWhole || len(found) == 0 || found[0][0] != 0 {
		return fmt.Errorf("the key %.200q has no columns for %v: use the type of its only column, or %s",
			src, r.row, jsonKeys)
	}
	object := []byte{'{'}
	for i, at := range found {
		end, next := len(body), byte('}')
		if i+1 < len(found) {
			end, next = found[i+1][0], ','
		}
		object = append(quote(append(quote(object, body[at[2]:at[3]]), ':'), body[at[1]:end]), next)
	}
	err := r.key(object, asText, v)
	if err != nil && len(found) > 1 {
		return fmt.Errorf("%w; if a value in the key %.200q has a comma and an equals sign, %s", err, src, jsonKeys)
	}
	return err
}

// fromText gives the text of a number or a boolean its kind back, unless the field takes text.
func fromText(raw value, to reflect.Type) value {
	text := value(unquote(raw))
	if kind := text.Kind(); to.Kind() != reflect.String && (kind == '0' || kind == 't' || kind == 'f') && text.IsValid() {
		return text
	}
	return raw
}
