package cdc

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"reflect"
	"uuid"

	"github.com/kolkstreams/kolk/internal/codec/connect"
)

func isByteArray(t reflect.Type) bool {
	return t.Kind() == reflect.Array && t.Elem().Kind() == reflect.Uint8
}

func isBinary(s *schema) bool { return s.Type == "bytes" && s.Name != connect.Decimal }

// errBinaryKey has no []byte as a remedy, because a key must be comparable.
func errBinaryKey(to reflect.Type) error {
	return misfitf("%v cannot hold its bytes: use an array of their length, such as [16]byte or uuid.UUID; if lengths "+
		"differ, let the connector write a new topic with binary.handling.mode=hex, and use a string", to)
}

// setArray reads a UUID, or bytes in any binary.handling.mode. Their number tells hex from base64.
func setArray(raw value, s *schema, t tag, v reflect.Value) error {
	text, to := unquote(raw), v.Bytes()
	own, hasOwn := v.Addr().Interface().(encoding.TextUnmarshaler)
	if !isBinary(s) {
		switch {
		case hasOwn: // its refusal stands, unless the text has the padding of base64
			if err := setText(raw, s, t, own); err == nil || s.Name != "" || !bytes.HasSuffix(text, []byte("=")) {
				return err
			}
		case s.Type != "" && s.Type != "string", raw.Kind() != '"' && raw.Kind() != '0':
			return otherType(raw, s, v.Type())
		case len(to) == 16 && (*uuid.UUID)(to).UnmarshalText(text) == nil:
			return nil
		case len(text) == 2*len(to):
			if _, err := hex.Decode(to, text); err == nil {
				return nil
			}
		}
	}
	b, err := base64.StdEncoding.AppendDecode(make([]byte, 0, 64), text)
	if err != nil {
		b, err = base64.URLEncoding.AppendDecode(nil, text)
	}
	if err != nil || len(b) != len(to) {
		return fmt.Errorf("%.100s is not the %d bytes of a %v: use an array of the column's length, "+
			"or a string with binary.handling.mode=hex", raw, len(to), v.Type())
	}
	copy(to, b)
	return nil
}
