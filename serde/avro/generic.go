package avro

import (
	"errors"
	"fmt"

	"github.com/linkedin/goavro/v2"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
)

// Generic returns a serde for records as maps, with the value types of github.com/linkedin/goavro.
//
// Without registry.WithSchema, each record is decoded with the schema that it was written with, and
// encoded with the latest schema of the topic. A changelog or repartition topic has no schema at
// first. So it needs registry.WithSchema.
//
// If the schema is a union, the map has one key, which is the name of the type.
//
// Generic refuses hyphens in the names of fields and symbols, and shows those in the names of types
// as "_". For reads them all.
func Generic(reg *registry.Registry, opts ...registry.Option) serde.Serde[map[string]any] {
	return registry.Serde(reg, registry.Format[map[string]any](generic{}), opts...)
}

type generic struct{ at usertopic.Binding }

func (generic) BoundTo(at usertopic.Binding) registry.Format[map[string]any] { return generic{at} }

func (generic) Adapts(own, with registry.Schema) bool {
	w, err := parse(with)
	if err == nil {
		_, err = goavro.NewCodec(w.String())
	}
	return err != nil || w.Root().Type != "record" || adapts(own, with)
}

// String returns the same name as For. Both write the same bytes, so an application may change from
// one to the other.
func (generic) String() string { return "avro" }

func (generic) Own(given registry.Schema) (registry.Schema, string, error) {
	given.Type = sr.TypeAvro
	if given.Text == "" {
		return given, "", nil
	}
	s, err := parse(given)
	if err != nil {
		return given, "", err
	}
	return given, fullName(s.Root()), nil
}

func (generic) Encoder(own, with registry.Schema) (func([]byte, map[string]any) ([]byte, error), error) {
	if own.Text == "" {
		own = with
	}
	o, w, err := parseBoth(own, with)
	if err != nil {
		return nil, err
	}
	return encodeEvents(o, w, nativeEncoder)
}

func nativeEncoder(own, with *avro.Schema) (encodeFunc[map[string]any], error) {
	if err := writable(own, with); err != nil {
		return nil, err
	}
	codec, err := codecOf(with)
	if err != nil {
		return nil, err
	}
	return func(dst []byte, v map[string]any) ([]byte, error) { return codec.BinaryFromNative(dst, v) }, nil
}

func (g generic) Decoder(own, writer registry.Schema) (func([]byte) (map[string]any, error), error) {
	w, err := parse(writer)
	if err != nil {
		return nil, err
	}
	if own.Text == "" || own.Text == writer.Text {
		return native(w)
	}
	o, err := parse(own)
	if err != nil {
		return nil, err
	}
	return decodeEvents(o, w, g.decoder)
}

// decoder first encodes each value again with the schema o, because goavro cannot decode with a
// schema other than the writer's.
func (g generic) decoder(o, w *avro.Schema) (decodeFunc[map[string]any], error) {
	view, err := viewOf(g.at, anyType, o, w, false)
	if err != nil {
		return nil, err
	}
	resolved, err := resolve(view.own, w)
	if err != nil {
		return nil, err
	}
	read, err := native(o)
	if err != nil {
		return nil, err
	}
	check := sizesOf(w)
	return func(src []byte) (map[string]any, error) {
		if err := check(src); err != nil {
			return nil, err
		}
		var v any
		rest, err := resolved.Decode(src, &v, avro.TaggedUnions())
		if err != nil {
			return nil, err
		}
		if len(rest) > 0 {
			return nil, fmt.Errorf("%d bytes are left after the value", len(rest))
		}
		b, err := o.Encode(v)
		if err != nil {
			return nil, err
		}
		return read(b)
	}, nil
}

func (generic) SameBytes(a, b registry.Schema) bool { return sameBytes(a, b) }

// codecOf returns the goavro codec of a schema. The text for goavro must include all types that the
// schema refers to.
func codecOf(s *avro.Schema) (*goavro.Codec, error) {
	root := s.Root()
	if root.Type != "record" && root.Type != "union" {
		return nil, fmt.Errorf("a map holds a record, and the schema is of type %s: use avro.For", root.Type)
	}
	whole, err := root.Schema(anyName)
	if err != nil {
		return nil, err
	}
	codec, err := goavro.NewCodec(whole.String())
	if err != nil {
		codec, err = goavro.NewCodec(edit{name: legalName, each: relax(func(text string) error {
			_, err := goavro.NewCodec(text)
			return err
		})}.apply(whole.String()))
	}
	if err != nil {
		return nil, fmt.Errorf("goavro %w, but avro.For can: %w", usertopic.ErrSchema, err)
	}
	return codec, nil
}

// native returns a function that decodes with goavro. It first checks the sizes in the value,
// because goavro allocates as much memory as they say.
func native(s *avro.Schema) (func([]byte) (map[string]any, error), error) {
	codec, err := codecOf(s)
	if err != nil {
		return nil, err
	}
	check := sizesOf(s)
	return func(src []byte) (map[string]any, error) {
		if err := check(src); err != nil {
			return nil, err
		}
		// Copy src, because byte slices in the result point into the argument.
		v, rest, err := codec.NativeFromBinary(append([]byte{}, src...))
		if err != nil {
			return nil, err
		}
		if len(rest) > 0 {
			return nil, fmt.Errorf("%d bytes are left after the value", len(rest))
		}
		m, ok := v.(map[string]any)
		if !ok {
			return nil, errors.New("the value is no record")
		}
		return m, nil
	}, nil
}
