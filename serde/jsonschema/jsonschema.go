// Package jsonschema has serdes for JSON values whose schemas are in a schema registry. The records
// are compatible with Confluent's JSON Schema serializers.
//
//	type Order struct {
//		ID    string `json:"id"`
//		Cents int64  `json:"cents,omitzero" jsonschema:"what the order costs"`
//	}
//
//	reg, err := registry.New("http://localhost:8081")
//	orders := topology.NewTopic("orders", serde.String(), jsonschema.For[Order](reg))
//
// Like serde.JSON, the serdes use encoding/json/v2, and ignore members that the Go type does not
// have.
//
// The schema is derived from the Go type. A field is required unless it has the option omitempty or
// omitzero. No schema can be derived from a type that refers to itself, or from one with a
// MarshalJSON method. For these, set the text with registry.WithSchema. The text may be in draft 7
// or draft 2020-12.
//
// # Checks
//
// An application compares the schemas when it starts. It ends with an error that names the property
// in these cases:
//
//   - A property has different types, such as a string in the Go type and a number in the schema.
//   - The application writes, and the schema requires a property that the Go type may leave out.
//   - The application writes, and the Go type has a property that is not in the schema. A schema
//     without any properties accepts all.
//
// Later, For does not check values against the schema; encoding/json/v2 rejects values that do not
// fit the Go type. Validated also checks every value against its schema, including patterns and
// limits. This takes several times as long.
package jsonschema

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"net/url"
	"reflect"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/shape"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
)

// For returns the serde of a Go type.
func For[T any](r *registry.Registry, opts ...registry.Option) serde.Serde[T] {
	return registry.Serde(r, registry.Format[T](format[T]{}), opts...)
}

// Validated returns the serde of For, with a check of every value. Encode checks the value against
// the schema that it is written with. Decode checks it against the schema that its producer used.
func Validated[T any](r *registry.Registry, opts ...registry.Option) serde.Serde[T] {
	return registry.Serde(r, registry.Format[T](format[T]{validates: true}), opts...)
}

// format implements registry.Format.
type format[T any] struct{ validates bool }

// String is the same with and without validation, because the bytes are the same.
func (format[T]) String() string { return "json schema" }

// JSONType implements shape.Serde.
func (format[T]) JSONType() *shape.Type { return shape.Of(reflect.TypeFor[T]()) }

// draft is the version that registries assume for a schema that does not name one.
const draft = "http://json-schema.org/draft-07/schema#"

// base is the URI that relative references are resolved against.
const base = "registry:///"

// Own implements registry.Format. The title of the schema is the name of the Go type.
func (format[T]) Own(given registry.Schema) (own registry.Schema, name string, err error) {
	given.Type = sr.TypeJSON
	if given.Text != "" {
		s, err := parse(given)
		if err != nil {
			return own, "", err
		}
		return given, s.Title, nil
	}
	s, err := derive[T]()
	if err != nil {
		return own, "", fmt.Errorf("no schema can be made from %v: %w; give one with registry.WithSchema",
			reflect.TypeFor[T](), err)
	}
	text, err := s.MarshalJSON()
	given.Text = string(text)
	return given, s.Title, err
}

func derive[T any]() (*jsonschema.Schema, error) {
	t := reflect.TypeFor[T]()
	for t.Kind() == reflect.Pointer {
		t = t.Elem() // the schema does not allow null, because a nil pointer is Kafka's null
	}
	text := &jsonschema.Schema{Type: "string", ContentEncoding: "base64"}
	s, err := jsonschema.ForType(t, &jsonschema.ForOptions{TypeSchemas: map[reflect.Type]*jsonschema.Schema{
		reflect.TypeFor[[]byte](): text, reflect.TypeFor[[16]byte](): text, reflect.TypeFor[jsontext.Value](): {},
	}})
	if err != nil {
		return nil, err
	}
	s.Schema, s.Title = draft, t.Name()
	// A type may have its own JSON form, which the derived schema does not describe. To notice
	// this, check whether the zero value is valid in the schema.
	zero, err := json.Marshal(reflect.New(t).Interface())
	if err != nil {
		return s, nil // the zero value cannot be encoded, so there is nothing to check
	}
	check, err := validator(s, nil)
	if err == nil {
		err = check(zero)
	}
	if err != nil {
		return nil, fmt.Errorf("its values are not written as its fields say: %w", err)
	}
	return s, nil
}

// Encoder implements registry.Format.
func (f format[T]) Encoder(own, with registry.Schema) (func(dst []byte, v T) ([]byte, error), error) {
	if err := compare(own, with, true); err != nil {
		return nil, err
	}
	plain := serde.JSON[T]()
	if !f.validates {
		return plain.Encode, nil
	}
	check, err := validatorOf(with)
	if err != nil {
		return nil, err
	}
	return func(dst []byte, v T) ([]byte, error) {
		out, err := plain.Encode(dst, v)
		if err != nil {
			return dst, err
		}
		return out, check(out[len(dst):])
	}, nil
}

// Decoder implements registry.Format.
func (f format[T]) Decoder(own, writer registry.Schema) (func(src []byte) (T, error), error) {
	if err := compare(own, writer, false); err != nil {
		return nil, err
	}
	plain := serde.JSON[T]()
	if !f.validates {
		return plain.Decode, nil
	}
	check, err := validatorOf(writer)
	if err != nil {
		return nil, err
	}
	return func(src []byte) (v T, err error) {
		if err := check(src); err != nil {
			return v, err
		}
		return plain.Decode(src)
	}, nil
}

// compare returns an error that names a property if the schemas do not fit.
func compare(own, other registry.Schema, writes bool) error {
	a, err := parse(own)
	if err != nil {
		return fmt.Errorf("the type's schema: %w", err)
	}
	b, err := parse(other)
	if err != nil {
		return fmt.Errorf("the registered schema: %w", err)
	}
	c := comparison{own: a, other: b, writes: writes, seen: map[[2]*jsonschema.Schema]bool{}}
	return c.parts(a, b, "")
}

// SameBytes compares the texts without white space. The order of the properties matters, because
// values have the same order.
func (format[T]) SameBytes(a, b registry.Schema) bool {
	x, y := jsontext.Value(a.Text), jsontext.Value(b.Text)
	return x.Compact() == nil && y.Compact() == nil && string(x) == string(y)
}

func parse(s registry.Schema) (*jsonschema.Schema, error) {
	out := new(jsonschema.Schema)
	if err := json.Unmarshal([]byte(s.Text), out); err != nil {
		return nil, fmt.Errorf("parse a JSON schema: %w", err)
	}
	return out, nil
}

// validatorOf returns a function that checks JSON values against a schema of the registry.
func validatorOf(s registry.Schema) (func([]byte) error, error) {
	root, err := parse(s)
	if err != nil {
		return nil, err
	}
	return validator(root, s.References)
}

// find returns the schema that a URI refers to, in references and in their own references, or nil.
func find(references []registry.Reference, uri *url.URL) *registry.Schema {
	for i := range references {
		r := &references[i]
		if uri.String() == r.Name || strings.HasSuffix(uri.Path, "/"+r.Name) {
			return &r.Schema
		}
		if s := find(r.Schema.References, uri); s != nil {
			return s
		}
	}
	return nil
}

func validator(root *jsonschema.Schema, references []registry.Reference) (func([]byte) error, error) {
	load := func(uri *url.URL) (*jsonschema.Schema, error) {
		if s := find(references, uri); s != nil {
			return parse(*s)
		}
		return nil, fmt.Errorf("the schema does not list a reference named %v", uri)
	}
	resolved, err := root.Resolve(&jsonschema.ResolveOptions{BaseURI: base, Loader: load})
	if err != nil {
		return nil, fmt.Errorf("values cannot be validated with the schema: %w", err)
	}
	return func(text []byte) error {
		var v any
		if err := json.Unmarshal(text, &v); err != nil {
			return err
		}
		return resolved.Validate(v)
	}, nil
}
