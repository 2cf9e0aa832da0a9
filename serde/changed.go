package serde

import (
	"context"
	"errors"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/jsonplan"
	"github.com/kolkstreams/kolk/internal/codec/lenient"
	"github.com/kolkstreams/kolk/internal/codec/shape"
)

// Removed declares that stored values may have members that T no longer has. They are lost when an
// entry is next written. Without Removed, the start of such an application is refused.
//
// s is a serde from JSON, Converted or package jsonschema. Members have their JSON names, as the
// error prints them. "Items.Note" is the member Note of Items, or of the elements of Items.
//
// Keep the declaration for as long as the store has its state. Each call returns a different serde.
func Removed[T any](s Serde[T], members ...string) Serde[T] {
	return &changed[T]{inner: s, shape: shape.OfSerde(s).Without(members)}
}

// Converted returns a serde that writes like s, and also reads what old has written. So a store
// keeps its state when the JSON type of its values changes. convert is called each time that an old
// value is read, by many goroutines. It must depend on its argument alone.
//
// Values have no version, so their content must tell the types apart. T must always write a member
// that Old lacks, or that is of another JSON kind in Old, such as a string for a number. Members
// with omitzero, and those behind pointers, slices and maps do not count. A value without any such
// member is old. If T has none, Build fails; add a field such as `V2 bool`.
//
// s is a serde from JSON, Removed or package jsonschema. old is one from JSON or Removed, or from
// Converted if the type has changed before. Keys cannot be converted. An operator that takes no
// serde uses that of its stream, so set it in the topic, with WithValue, or with Builder.Default.
//
// Keep the declaration for as long as the store has its state. Once a row is written with it,
// builds without it are refused. Each call returns a different serde.
//
// In a rolling deploy, an old instance that takes over a task with a converted row exits with
// kolk.ErrIncompatible. kolk does not check the types in repartition topics and in queries between
// instances. If the type passes there, stop all old instances first.
func Converted[T, Old any](s Serde[T], old Serde[Old], convert func(Old) T) Serde[T] {
	c := &changed[T]{inner: s, shape: shape.OfSerde(s).From(shape.OfSerde(old))}
	if c.shape.Err == nil && (convert == nil || Name(old) != "json") {
		c.shape.Err = errors.New("serde.Converted cannot read old values; give it a function, and serde.JSON[Old]()")
	}
	c.old, c.isOld = converter[T, Old]{old, convert}, c.shape.IsOld
	return c
}

// oldReader decodes the values of a former type as T.
type oldReader[T any] interface {
	decode(text []byte) (T, error)
	bind(context.Context, Target) (oldReader[T], error)
}

type converter[T, Old any] struct {
	old     Serde[Old]
	convert func(Old) T
}

func (c converter[T, Old]) decode(text []byte) (v T, err error) {
	was, err := c.old.Decode(text)
	if err != nil {
		return v, err
	}
	return c.convert(was), nil
}

func (c converter[T, Old]) bind(ctx context.Context, at Target) (_ oldReader[T], err error) {
	c.old, err = Bind(ctx, c.old, at)
	return c, err
}

// changed is a JSON serde that declares how its type has changed.
type changed[T any] struct {
	inner Serde[T]
	shape *shape.Type
	old   oldReader[T] // nil for a removal
	isOld func(text []byte) bool
}

func (c *changed[T]) String() string               { return Name(c.inner) }
func (c *changed[T]) Decode(src []byte) (T, error) { return c.DecodeWith(src, nil) }

func (c *changed[T]) Encode(dst []byte, v T) ([]byte, error) {
	if c.shape.Err != nil {
		return dst, c.shape.Err
	}
	return c.inner.Encode(dst, v)
}

// DecodeWith implements Headed.
func (c *changed[T]) DecodeWith(src []byte, header func(string) []byte) (v T, err error) {
	text := src
	if len(src) > 5 && src[0] == 0 && Name(c.inner) != "json" {
		text = src[5:] // after the id of a registry's schema
	}
	switch {
	case c.shape.Err != nil:
		return v, c.shape.Err
	case c.old != nil && c.isOld(text):
		return c.old.decode(text)
	case header == nil:
		return c.inner.Decode(src)
	}
	return DecodeWith(c.inner, src, header)
}

// Bind binds the inner serde. The result is never the same serde, so sinks do not copy the bytes of
// an old value.
func (c *changed[T]) Bind(ctx context.Context, at Target) (Serde[T], error) {
	if c.shape.Err != nil {
		return nil, c.shape.Err
	}
	inner, err := Bind(ctx, c.inner, at)
	old, isOld := c.old, c.shape.IsOld
	if err == nil && old != nil {
		if old, err = old.bind(ctx, at); at.readsOthers() && !at.Key {
			isOld = lenient.IsOld(c.shape)
		}
	}
	return &changed[T]{inner, c.shape, old, isOld}, err
}

// JSONPlan lets a store keep aggregates decoded. With Converted, Decode may call the user's code.
func (c *changed[T]) JSONPlan() *jsonplan.Plan {
	if c.old != nil || c.shape.Err != nil {
		return nil
	}
	return jsonplan.OfSerde(c.inner)
}

// These methods let package shape find the JSON types of a store.
func (c *changed[T]) JSONType() *shape.Type { return c.shape }
func (jsons[T]) JSONType() *shape.Type      { return shape.Of(reflect.TypeFor[T]()) }
func (l list[T]) WrappedSerde() any         { return l.element }
func (o optional[T]) WrappedSerde() any     { return o.inner }
