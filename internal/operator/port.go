package operator

import (
	"context"
	"reflect"
	"slices"

	"github.com/kolkstreams/kolk/internal/codec/usertopic"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/serde"
)

// Generic code is compiled again in each user's package. The types in this file let plain code work
// on keys and values of any type. It holds a serde.Serde[T] or an engine.Receive[K, V] as any, and
// a key or value as a pointer in an any, which needs no allocation.

// Type stands for a type T of keys or values.
type Type struct {
	Of      reflect.Type
	Builtin any // the result of serde.Builtin, or nil

	serde, binder reflect.Type // pointers to these interfaces
	json          any          // a nil *defaultJSON[T]
	bind          func(ctx context.Context, s any, at serde.Target) (any, error)
	codec         func(s any) Codec
}

// Codec is a serde that works on pointers. The zero Codec means that there is no serde.
type Codec struct {
	Serde      any
	Encode     func(dst []byte, p any) ([]byte, error)
	Decode     func(src []byte, p any) error
	DecodeWith func(src []byte, header func(string) []byte, p any) error // nil unless serde.Headed
	SetNull    func(p any)                                               // nil unless serde.Nullable
}

// These have only the methods that the interfaces of package serde add to a Serde. Each method of
// an interface costs two functions for each T.
type (
	binder[T any] = interface {
		Bind(context.Context, serde.Target) (serde.Serde[T], error)
	}
	headed[T any] = interface {
		DecodeWith([]byte, func(string) []byte) (T, error)
	}
	nullable[T any] = interface {
		Null() T
		IsNull(T) bool
	}
)

// TypeOf returns the Type of T.
//
//go:noinline
func TypeOf[T any]() *Type {
	t := &Type{Of: reflect.TypeOf((*T)(nil)).Elem(), serde: reflect.TypeOf((*serde.Serde[T])(nil)),
		binder: reflect.TypeOf((*binder[T])(nil)), json: (*defaultJSON[T])(nil)}
	t.Builtin, _ = serde.Builtin[T]()
	t.bind = func(ctx context.Context, s any, at serde.Target) (any, error) {
		return serde.Bind(ctx, s.(serde.Serde[T]), at)
	}
	t.codec = func(untyped any) Codec {
		s := untyped.(serde.Serde[T])
		c := Codec{Serde: untyped}
		c.Encode = func(dst []byte, p any) ([]byte, error) { return s.Encode(dst, *p.(*T)) }
		c.Decode = func(src []byte, p any) (err error) {
			*p.(*T), err = s.Decode(src)
			return err
		}
		if s, ok := untyped.(headed[T]); ok {
			c.DecodeWith = func(src []byte, header func(string) []byte, p any) (err error) {
				*p.(*T), err = s.DecodeWith(src, header)
				return err
			}
		}
		if s, ok := untyped.(nullable[T]); ok {
			c.SetNull = func(p any) { *p.(*T) = s.Null() }
		}
		return c
	}
	return t
}

// Codec returns the Codec of a serde, which may be nil.
func (t *Type) Codec(s any) Codec {
	if s == nil {
		return Codec{}
	}
	return t.codec(s)
}

// IsBinder reports whether s is a serde.Binder.
func (t *Type) IsBinder(s any) bool { return s != nil && reflect.TypeOf(s).Implements(t.binder.Elem()) }

// Bind is serde.Bind. s may be nil.
func (t *Type) Bind(ctx context.Context, s any, at serde.Target) (any, error) {
	if s == nil {
		return nil, nil
	}
	return t.bind(ctx, s, at)
}

// BindIn is Bind for a task, which keeps the result.
func (t *Type) BindIn(task *engine.Context, s any, topic string, key bool, use serde.Use) (any, error) {
	if !t.IsBinder(s) && serde.Name(s) != "json" {
		return s, nil
	}
	ctx := task.Env().Context
	if use == serde.Reads {
		ctx = usertopic.WithRepairs(ctx, repairsOf(task))
	}
	at := serde.Target{Topic: topic, Key: key, Use: use}
	return task.Bound(at, s, func() (any, error) { return t.bind(ctx, s, at) })
}

// PointerTo returns s, which may be nil, as a *serde.Serde[T].
func (t *Type) PointerTo(s any) any {
	p := reflect.New(t.serde.Elem())
	if s != nil {
		p.Elem().Set(reflect.ValueOf(s))
	}
	return p.Interface()
}

// Port has the present record of an operator without type parameters.
type Port struct {
	Key, Value any // a *K and a *V
	// To returns a function that passes the present record to next, an engine.Receive[K, V].
	To func(next any) func(*engine.Rec)

	isNull  bool // a source has read a null value
	handle  func(*engine.Rec)
	receive any
	// link returns the engine.Receive that calls a child and then rest. Both may be nil.
	link func(c Child, rest any) any
}

// Child is an operator that gets the records of another.
type Child struct {
	Receive   any
	RecordsIn *int64 // nil if the operator counts its records itself
	// Parent and Node are set if a record with a current.Reentry may have to leave the child out.
	Parent, Node *graph.Node
}

// NewPort returns a Port for one operator in one task.
//
//go:noinline
func NewPort[K comparable, V any]() *Port {
	key, value := new(K), new(V)
	p := &Port{Key: key, Value: value}
	p.To = func(next any) func(*engine.Rec) {
		send, _ := next.(engine.Receive[K, V]) // nil after an error of the wiring
		return func(r *engine.Rec) { send(r, *key, *value) }
	}
	p.receive = engine.Receive[K, V](func(r *engine.Rec, k K, v V) {
		// A lookup downstream can send the delete of an expired row through the same operator.
		outerKey, outerValue := *key, *value
		*key, *value = k, v
		p.handle(r)
		*key, *value = outerKey, outerValue
	})
	p.link = func(c Child, rest any) any {
		first, _ := c.Receive.(engine.Receive[K, V])
		second, _ := rest.(engine.Receive[K, V])
		recordsIn, parent, node := c.RecordsIn, c.Parent, c.Node
		return engine.Receive[K, V](func(r *engine.Rec, k K, v V) {
			if node == nil || r.Reentry == nil || !r.Reentry.Skips(parent, node) {
				if *recordsIn++; first != nil {
					first(r, k, v)
				}
			}
			if second != nil {
				second(r, k, v)
			}
		})
	}
	return p
}

// Receive returns the engine.Receive that makes each record the present one and calls handle.
func (p *Port) Receive(handle func(*engine.Rec)) any {
	p.handle = handle
	return p.receive
}

// FanOut returns the engine.Receive that calls children in order.
func (p *Port) FanOut(children []Child) (all any) {
	if len(children) == 0 {
		children = []Child{{}}
	}
	for _, c := range slices.Backward(children) {
		if all == nil && c.RecordsIn == nil && c.Receive != nil && c.Node == nil {
			all = c.Receive
			continue
		}
		if c.RecordsIn == nil {
			c.RecordsIn = new(int64)
		}
		all = p.link(c, all)
	}
	return all
}

// pointee returns the variable to which p points.
func pointee(p any) reflect.Value { return reflect.ValueOf(p).Elem() }

// isNil is IsNull for the variable to which p points.
func isNil(p any) func() bool {
	if v := pointee(p); v.Kind() == reflect.Pointer {
		return v.IsNil
	}
	return nil
}
