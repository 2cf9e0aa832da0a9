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
// Like serde.JSON, the serdes use encoding/json/v2, ignore members that the Go type does not have,
// and read your topics as other languages write them.
//
// The schema is derived from the Go type. A field is required unless it has the option omitempty or
// omitzero. Give a new field one of these: older records lack it, so a registry with the
// compatibility level BACKWARD would otherwise refuse the schema. A type with a MarshalText method
// is a string.
//
// No schema can be derived from a type that refers to itself, or from one with a MarshalJSON
// method. For these, set the text with registry.WithSchema. The text may be in any draft from 4 to
// 2020-12.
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
// limits. This takes several times as long. A value fails if it has more than 200 levels, or needs
// more than 500,000 steps and 2 for each of its bytes.
package jsonschema

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
)

// For returns the serde of a Go type.
func For[T any](r *registry.Registry, opts ...registry.Option) serde.Serde[T] {
	return registry.Serde(r, registry.Format[T](format[T]{}), opts...)
}

// Validated returns the serde of For, with a check of every value. Encode checks the value against
// the schema that it is written with. Decode checks it against the schema that its producer used.
//
// It knows the drafts 4, 6, 7, 2019-09 and 2020-12. Without "$schema" it takes 7, or 2020-12 if the
// schema has newer keywords such as "$defs". The start is refused for other drafts, for references
// that the registry does not list, and for patterns that Go cannot compile. The keyword "format" is
// ignored, and numbers are compared as float64.
func Validated[T any](r *registry.Registry, opts ...registry.Option) serde.Serde[T] {
	return registry.Serde(r, registry.Format[T](format[T]{validates: true}), opts...)
}

// ForWith is For with options of encoding/json/v2, or serde.TimesIn, for reading your topics. Keep
// the result in a variable: two calls may return different serdes.
func ForWith[T any](r *registry.Registry, read json.Options, opts ...registry.Option) serde.Serde[T] {
	return registry.Serde(r, registry.Format[T](format[T]{read: read}), opts...)
}

// ValidatedWith is Validated with the options of ForWith.
func ValidatedWith[T any](r *registry.Registry, read json.Options, opts ...registry.Option) serde.Serde[T] {
	return registry.Serde(r, registry.Format[T](format[T]{validates: true, read: read}), opts...)
}

// format implements registry.Format.
type format[T any] struct {
	validates bool
	read      json.Options
	topic     *usertopic.Topic // nil unless it reads the records of other programs
	isState   bool             // for the values of a changelog or a repartition topic
}

// BoundTo returns the format that knows whether it is for state.
func (f format[T]) BoundTo(at usertopic.Binding) registry.Format[T] {
	f.isState = at.Owned && !at.Key
	return f
}

// Adapts is false: no version that fits is passed over.
func (format[T]) Adapts(_, _ registry.Schema) bool { return false }

// ForUserTopic returns the format that reads leniently.
func (f format[T]) ForUserTopic(t *usertopic.Topic) registry.Format[T] {
	f.topic = t
	return f
}

// String is the same with and without validation, because the bytes are the same.
func (format[T]) String() string { return "json schema" }

// JSONType implements shape.Serde.
func (format[T]) JSONType() *shape.Type { return shape.Of(reflect.TypeFor[T]()) }

// Own implements registry.Format. The title of the schema is the name of the Go type.
func (f format[T]) Own(given registry.Schema) (own registry.Schema, name string, err error) {
	given.Type = sr.TypeJSON
	if given.Text == "" {
		texts := asString
		if _, err := derive(reflect.TypeFor[T](), asFields); err == nil && f.isState { // a rollback must start
			texts = asEither
		}
		s, err := derive(reflect.TypeFor[T](), texts)
		if err != nil {
			return own, "", fmt.Errorf("no schema can be made from %v: %w; give one with registry.WithSchema",
				reflect.TypeFor[T](), err)
		}
		given.Text = s.Text
	}
	doc, err := parse(given)
	return given, outlineOf(doc).Title, err
}

// Encoder implements registry.Format.
func (f format[T]) Encoder(own, with registry.Schema) (func(dst []byte, v T) ([]byte, error), error) {
	if err := f.fits(own, with, true); err != nil {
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
	if err := f.fits(own, writer, false); err != nil {
		return nil, err
	}
	decode := serde.JSON[T]().Decode
	if f.topic != nil {
		r := lenient.NewReader(reflect.TypeFor[T](), f.topic, nil, f.read)
		decode = func(src []byte) (v T, err error) {
			err = r.Decode(src, &v)
			return v, err
		}
	}
	if !f.validates {
		return decode, nil
	}
	check, err := validatorOf(writer)
	if err != nil {
		return nil, err
	}
	return func(src []byte) (v T, err error) {
		if err := check(bytes.TrimPrefix(src, []byte(lenient.ByteOrderMark))); err != nil {
			return v, err
		}
		return decode(src)
	}, nil
}

// fits is compare, but also accepts what fits the former schema of T.
func (format[T]) fits(own, other registry.Schema, writes bool) error {
	err := compare(own, other, writes)
	if err != nil && compare(former(reflect.TypeFor[T](), own), other, writes) == nil {
		return nil
	}
	return err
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
	c := comparison{own: outlineOf(a), other: outlineOf(b), writes: writes, seen: map[[2]*outline]bool{}}
	return c.parts(c.own, c.other, "")
}

// SameBytes compares the texts without white space. The order of the properties matters, because
// values have the same order.
func (format[T]) SameBytes(a, b registry.Schema) bool {
	return sameText(a, b) || sameText(former(reflect.TypeFor[T](), a), b)
}

func sameText(a, b registry.Schema) bool {
	x, y := jsontext.Value(a.Text), jsontext.Value(b.Text)
	return x.Compact() == nil && y.Compact() == nil && string(x) == string(y)
}
