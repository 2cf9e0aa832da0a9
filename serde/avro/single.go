package avro

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/avro"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/codec/wire"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/serde/registry"
)

// SingleObject returns the serde of a Go type without a schema registry. It uses the single-object
// encoding of Avro's specification: each value begins with the fingerprint of its schema. To read
// values of earlier versions of the program, pass the text of their schemas as older.
func SingleObject[T any](older ...string) serde.Serde[T] {
	return unbound[T]{strings.Join(older, "\x00")}
}

// unbound is a SingleObject serde before Bind, which parses the schemas. It is comparable, so that
// equal declarations are equal serdes.
type unbound[T any] struct{ older string }

// DerivedFormat is for shape.DerivedOf.
func (unbound[T]) DerivedFormat() shape.Derived { return typed[T]{} }

var errUnbound = errors.New("serde: avro.SingleObject must be bound first: " +
	"use Topic.Record and Topic.Decode, or serde.Bind")

func (unbound[T]) String() string                         { return "avro-single-object" }
func (unbound[T]) Encode(dst []byte, _ T) ([]byte, error) { return dst, errUnbound }
func (unbound[T]) Decode([]byte) (v T, err error)         { return v, errUnbound }

// Bind implements serde.Binder. It parses the schemas and sends no requests.
func (u unbound[T]) Bind(_ context.Context, at serde.Target) (serde.Serde[T], error) {
	s, err := derive[T]()
	if err != nil {
		return nil, fmt.Errorf("serde: avro: %w", err)
	}
	format := typed[T]{usertopic.Binding{Owned: true, Key: at.Key, Encoding: usertopic.Legacy}}
	decode, err := format.decoder(s, s)
	if err != nil {
		return nil, fmt.Errorf("serde: avro: %w", err)
	}
	o := &singleObject[T]{schema: s, decoders: map[[8]byte]func([]byte) (T, error){fingerprint(s): decode}}
	if u.older == "" {
		return o, nil
	}
	for text := range strings.SplitSeq(u.older, "\x00") {
		w, err := parse(registry.Schema{Text: text})
		if err != nil {
			return nil, fmt.Errorf("serde: avro: older schema %s: %w", text, err)
		}
		decode, err := decodeEvents(s, w, format.decoder)
		if err != nil {
			return nil, fmt.Errorf("serde: avro: the schema %s cannot read what was written with %s: %w", s, text, err)
		}
		if f := fingerprint(w); o.decoders[f] == nil {
			o.decoders[f] = decode
		}
	}
	return o, nil
}

type singleObject[T any] struct {
	schema   *avro.Schema
	decoders map[[8]byte]func([]byte) (T, error) // by fingerprint of the writer's schema
}

func (*singleObject[T]) String() string { return unbound[T]{}.String() }

func (o *singleObject[T]) Encode(dst []byte, v T) ([]byte, error) {
	if serde.IsNil(v) {
		return nil, nil
	}
	out, err := o.schema.AppendSingleObject(dst, &v)
	if err != nil {
		return dst, fmt.Errorf("serde: avro: %w", err)
	}
	return out, nil
}

func (o *singleObject[T]) Decode(src []byte) (v T, err error) {
	f, rest, err := avro.SingleObjectFingerprint(src)
	if err != nil {
		return v, fmt.Errorf("serde: %w", wire.OrGlue(src, err))
	}
	decode := o.decoders[f]
	if decode == nil {
		return v, fmt.Errorf("serde: avro: the value was written with a schema of the unknown fingerprint %x: "+
			"give that schema to SingleObject", f)
	}
	if v, err = decode(rest); err != nil {
		return v, fmt.Errorf("serde: avro: schema with fingerprint %x: %w", f, err)
	}
	return v, nil
}

func fingerprint(s *avro.Schema) (f [8]byte) {
	sum := s.Fingerprint(avro.NewRabin())
	for i := range f { // the encoding has the fingerprint in little-endian order
		f[i] = sum[len(sum)-1-i]
	}
	return f
}
