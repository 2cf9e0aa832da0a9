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
// From your topics it also reads JSON as other languages write it: names in another letter case,
// Kafka Connect's wrapper, a byte order mark, 1001.0 for an integer, and other spellings of times.
// Names in keys must match exactly. See docs/json.md. What kolk has encoded for itself is read
// strictly, and so is what you pass to Decode without Bind.
//
// A start is refused if T would drop or misread what a store has: see Removed and Converted.
func JSON[T any]() Serde[T] { return jsons[T]{jsonplan.Of(reflect.TypeFor[T]())} }

// JSONWith is JSON with options of encoding/json/v2, or TimesIn, for reading and writing your
// topics. Stores and repartition topics do not use them, so the options may change while state
// stays. Unmarshalers of several options are joined. Each call returns a different serde.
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
