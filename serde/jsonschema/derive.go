package jsonschema

import (
	"encoding"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"slices"

	"github.com/google/jsonschema-go/jsonschema"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/serde/registry"
)

// draft is the version that registries assume for a schema that does not name one.
const draft = "http://json-schema.org/draft-07/schema#"

// textForm is what the schema says of a type with MarshalText.
type textForm uint8

const (
	asString textForm = iota
	asFields          // as in 96d1b14
	asEither          // true, and 96d1b14 accepts it
)

// derive returns the schema of a Go type.
func derive(t reflect.Type, texts textForm) (out registry.Schema, err error) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem() // the schema does not allow null, because a nil pointer is Kafka's null
	}
	binary := &jsonschema.Schema{Type: "string", ContentEncoding: "base64"}
	known := map[reflect.Type]*jsonschema.Schema{
		reflect.TypeFor[[]byte](): binary, reflect.TypeFor[[16]byte](): binary, reflect.TypeFor[jsontext.Value](): {},
	}
	for _, n := range shape.Of(t).Nodes {
		if texts == asFields || !isText(n.Go) || known[n.Go] != nil {
			continue
		}
		s := &jsonschema.Schema{Type: "string"}
		if old, err := jsonschema.ForType(n.Go, &jsonschema.ForOptions{TypeSchemas: known}); texts == asEither && err == nil {
			if s = old; s.Type != "" && s.Type != "string" {
				s.Type, s.Types = "", []string{s.Type}
			}
			if len(s.Types) > 0 && !slices.Contains(s.Types, "string") {
				s.Types = append(s.Types, "string")
			}
		}
		known[n.Go] = s
	}
	s, err := jsonschema.ForType(t, &jsonschema.ForOptions{TypeSchemas: known})
	if err != nil {
		return out, err
	}
	s.Schema, s.Title = draft, t.Name()
	text, err := s.MarshalJSON()
	if err != nil {
		return out, err
	}
	out = registry.Schema{Type: sr.TypeJSON, Text: string(text)}
	// A type may have its own JSON form, which the derived schema does not describe. To notice
	// this, check whether the zero value is valid in the schema.
	zero := zeroOf(t)
	if zero == nil {
		return out, nil
	}
	check, err := validatorOf(out)
	if err == nil {
		err = check(zero)
	}
	if err != nil {
		return out, fmt.Errorf("its values are not written as its fields say: %w", err)
	}
	return out, nil
}

// zeroOf returns the JSON of the zero value, or nil if it cannot be encoded.
func zeroOf(t reflect.Type) jsontext.Value {
	defer func() { _ = recover() }() // a marshaler need not expect the zero value
	text, err := json.Marshal(reflect.New(t).Interface())
	if err != nil {
		return nil
	}
	return text
}

func isText(t reflect.Type) bool {
	switch v := reflect.New(t).Interface(); v.(type) {
	case encoding.TextMarshaler, encoding.TextAppender:
		switch v.(type) {
		case json.Marshaler, json.MarshalerTo: // these come first
			return zeroOf(t).Kind() == '"'
		}
		return true
	}
	return false
}

// former returns the schema that release 96d1b14 had in place of own. That release ignored
// MarshalText. Subjects with its schema stay in use, so keys keep their ids and a rollback starts.
func former(t reflect.Type, own registry.Schema) registry.Schema {
	if now, _ := derive(t, asString); now.Text == own.Text {
		if old, err := derive(t, asFields); err == nil {
			return old
		}
	}
	return own
}
