package serde

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/codec/jsonplan"
	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/codec/wire"
)

// JSON returns a serde that uses encoding/json/v2. Decode ignores unknown members. Encode sorts map
// keys, so equal values have equal bytes. A nil pointer is encoded as Kafka's null, not as the JSON
// text null. A time.Duration is a number of nanoseconds.
//
// A missing member leaves its field at the zero value. Health has a notice if a sample of records
// suggests a misspelled name.
//
// A key or value that no function has changed is passed on as it came, including members that T
// lacks. That holds for repartition topics, stream joins, global tables, and sinks with the same
// serde. A sink always encodes the keys of window.JSONKeySerde again.
//
// A start is refused if T would drop or misread what a store has: see Removed and Converted. That
// check also covers package jsonschema, and types inside List, Optional and window keys. Do not
// switch an existing application to another JSON library, because other bytes move keys to other
// partitions and rows.
//
// # JSON from other languages
//
// Sources, global tables and Topic.Decode also accept these forms, even in nested fields and inside
// Optional, List, Removed and Converted:
//
//   - a name in another letter case, if no name matches exactly. If the tag gives no name, "-" and
//     "_" are ignored too, except for a leading "_". The tag option case:strict turns this off.
//   - a whole number below 2^53 that is written as a float, such as 1001.0 or 1e3
//   - other forms of a time with a zone, such as "2024-03-05 10:15:00+01", "20240305T101500Z" or
//     "Tue, 05 Mar 2024 10:15:00 GMT"
//   - Kafka Connect's wrapper {"schema":…,"payload":…}, unless T has a field of either name or
//     takes any member. A null payload needs a pointer or Optional. The schema is not applied, so
//     read Connect's times and decimals with package debezium.
//   - a whole struct, map or slice inside a JSON string, as Debezium's outbox router writes it
//   - a byte order mark
//
// In keys, names must match exactly, and a struct is not taken out of Connect's wrapper. An
// UnmarshalJSON of yours gets its text unchanged. What kolk has encoded for itself is read
// strictly, and so is what you pass to Decode without Bind.
//
// Ambiguous input fails. If a record has both "amount" and "AMOUNT" for the field Amount, name one
// in the tag. The other cases need an option of JSONWith: TimesIn for a time without a zone,
// jsontext.AllowInvalidUTF8 for invalid Unicode, and json.WithUnmarshalers for a number as a time,
// or a float or string as a duration.
//
// # Speed
//
// Plain fields whose tags have the producer's exact names are faster than with json/v2 itself.
// Custom marshalers, interfaces, the forms above and most options of JSONWith take a slower path. A
// marshaler may be called twice for one value.
func JSON[T any]() Serde[T] { return jsons[T]{jsonplan.Of(reflect.TypeFor[T]())} }

// JSONWith is JSON with options of encoding/json/v2, or TimesIn, for reading and writing your
// topics. Unmarshalers of several options are joined. Each call returns a different serde, so keep
// it in a variable.
//
// Stores and repartition topics do not use the options. So you can change them and keep your state,
// but a stored type needs its custom marshalers as methods. Unlike with JSON, repartition topics
// and stream joins encode each value again.
func JSONWith[T any](opts ...json.Options) Serde[T] {
	var own *json.Unmarshalers
	for _, o := range opts {
		u, _ := json.GetOption(json.JoinOptions(o), json.WithUnmarshalers)
		own = json.JoinUnmarshalers(u, own)
	}
	all := json.JoinOptions(lenient.Defaults, json.JoinOptions(opts...))
	if own != nil {
		all = json.JoinOptions(all, json.WithUnmarshalers(own))
	}
	return &jsonWith[T]{all}
}

// TimesIn returns an option for JSONWith: a time without a zone, such as "2024-03-05 10:15:00" or
// "2024-03-05", is read as by time.Date in this zone.
func TimesIn(zone *time.Location) json.Options { return lenient.TimesIn(zone) }

// jsons is no Binder, although Bind knows it: topologies assume that the bytes of a Binder depend
// on the topic.
type jsons[T any] struct{ plan *jsonplan.Plan }

// String does not name the Go type. So the type may be renamed, and may get new members, while its
// stored values stay valid.
func (jsons[T]) String() string { return "json" }

func (j jsons[T]) Encode(dst []byte, v T) ([]byte, error) {
	if IsNil(v) {
		return nil, nil
	}
	dst, err := j.plan.Append(dst, unsafe.Pointer(&v))
	return dst, jsonError(err)
}

func (j jsons[T]) Decode(src []byte) (v T, err error) {
	err = j.plan.Decode(src, unsafe.Pointer(&v), jsonplan.Strict)
	return v, jsonError(err)
}

//go:noinline
func (j jsons[T]) bindTo(ctx context.Context, at Target) any {
	return bindJSON[T](ctx, j, at, usertopic.RepairsOf(ctx), nil)
}

func jsonError(err error) error {
	if err != nil {
		return fmt.Errorf("serde: %w", err)
	}
	return nil
}

type jsonWith[T any] struct{ opts json.Options }

func (*jsonWith[T]) String() string                           { return "json" }
func (*jsonWith[T]) JSONType() *shape.Type                    { return jsons[T]{}.JSONType() }
func (j *jsonWith[T]) Encode(dst []byte, v T) ([]byte, error) { return encodeJSON(dst, v, j.opts) }
func (j *jsonWith[T]) Decode(src []byte) (T, error)           { return decodeJSON[T](src, j.opts) }

// Bind implements Binder.
func (j *jsonWith[T]) Bind(ctx context.Context, at Target) (Serde[T], error) {
	if at.Use == Owns {
		return JSON[T](), nil
	}
	return bindJSON[T](ctx, j, at, nil, j.opts), nil // its bytes are never copied to state
}

func encodeJSON[T any](dst []byte, v T, opts json.Options) ([]byte, error) {
	if IsNil(v) {
		return nil, nil
	}
	b, err := json.Marshal(v, opts)
	if err != nil {
		return dst, jsonError(err)
	}
	return append(nonNil(dst), b...), nil
}

func decodeJSON[T any](src []byte, opts json.Options) (v T, err error) {
	err = json.Unmarshal(src, &v, opts)
	return v, jsonError(err)
}

// readsOthers reports whether the serde decodes what other programs have written.
func (at Target) readsOthers() bool { return at.Use != Owns && at.Use != Writes }

//go:noinline
func bindJSON[T any](ctx context.Context, s Serde[T], at Target, r *usertopic.Repairs, opts json.Options) Serde[T] {
	if !at.readsOthers() {
		return s
	}
	return &userJSON[T]{s, lenient.NewReader(reflect.TypeFor[T](), usertopic.New(ctx, at.Topic, at.Key), r, opts)}
}

// userJSON is a JSON serde that is bound to a user's topic.
type userJSON[T any] struct {
	Serde[T]
	reader *lenient.Reader
}

func (*userJSON[T]) String() string        { return "json" }
func (*userJSON[T]) JSONType() *shape.Type { return jsons[T]{}.JSONType() }
func (u *userJSON[T]) WrappedSerde() any   { return u.Serde }

func (u *userJSON[T]) Decode(src []byte) (v T, err error) {
	err = u.reader.Decode(src, &v)
	return v, wire.OrGlue(src, err)
}

// Bind binds the declared serde, so that leniency does not reach a store.
func (u *userJSON[T]) Bind(ctx context.Context, at Target) (Serde[T], error) {
	return Bind(ctx, u.Serde, at)
}
