package store

import (
	"context"
	"reflect"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/serde"
)

// codec is a serde without its type. Whatever does not run for each record uses codecs, and so is
// compiled once instead of for each pair of types.
type codec struct {
	serde  any // the serde.Serde; nil if the user gave none
	typ    reflect.Type
	binds  bool
	encode func(v any) ([]byte, error)
	decode func(src []byte) (any, error)
	bind   func(context.Context, serde.Target) (*codec, error)
}

// Encode implements rows.Codec.
func (c *codec) Encode(v any) ([]byte, error) { return c.encode(v) }

// Decode implements rows.Codec.
func (c *codec) Decode(src []byte) (any, error) { return c.decode(src) }

//go:noinline
func codecOf[T any](s serde.Serde[T]) *codec {
	_, binds := s.(interface { // a serde.Binder, which would cost a wrapper for each method of Serde
		Bind(context.Context, serde.Target) (serde.Serde[T], error)
	})
	return &codec{
		serde: s, typ: reflect.TypeFor[T](), binds: binds,
		encode: func(x any) ([]byte, error) {
			v, _ := x.(T) // x is nil for the zero value of an interface
			return s.Encode(nil, v)
		},
		decode: func(src []byte) (any, error) { return s.Decode(src) },
		bind: func(ctx context.Context, at serde.Target) (*codec, error) {
			bound, err := serde.Bind(ctx, s, at)
			return codecOf(bound), err
		},
	}
}

// bindBoth returns codecs that know the topic of a store's records.
func bindBoth(ctx context.Context, d *state.Decl, topic string, key, value *codec) (k, v *codec, _ *state.Unbound) {
	use := serde.Owns
	if topic == d.Source {
		use = serde.Copies
	}
	k, err := key.bind(ctx, serde.Target{Topic: topic, Key: true, Use: use})
	if err != nil {
		return nil, nil, &state.Unbound{Topic: topic, Key: true, Err: err}
	}
	if v, err = value.bind(ctx, serde.Target{Topic: topic, Use: use}); err != nil {
		return nil, nil, &state.Unbound{Topic: topic, Err: err}
	}
	return k, v, nil
}

// opener opens a store with its typed front.
type opener func(d *state.Decl, env state.Env, key, value *codec) state.Live

// opens sets how a declared store is opened and read.
func opens(d *state.Decl, key, value *codec, open opener, read func(*reader) any) {
	d.Open = func(env state.Env) state.Live { return open(d, env, key, value) }
	d.Read = func(v state.View) any { return read(&reader{decl: d, view: v, key: key, value: value}) }
	d.DecodeKey = func(name []byte) (any, error) { return key.decode(name[:max(0, len(name)-d.Layout.Form.Tail())]) }
	if !key.binds && !value.binds && serde.Name(key.serde) != "json" && serde.Name(value.serde) != "json" {
		return
	}
	d.Bind = func(ctx context.Context, topic string) (func(state.Env) state.Live, error) {
		k, v, err := bindBoth(ctx, d, topic, key, value)
		if err != nil {
			return nil, err
		}
		return func(env state.Env) state.Live { return open(d, env, k, v) }, nil
	}
}

// keys encodes and decodes the keys of an open store.
type keys[K any] struct {
	serde serde.Serde[K]
	m     *rows.Memory
	buf   []byte
}

// encode returns the encoded key. The next call overwrites it.
func (k *keys[K]) encode(key K) []byte {
	b, err := k.serde.Encode(k.buf[:0], key)
	if !k.m.TakesKey(b, err) {
		k.m.RefuseKey(key, b, err)
	}
	k.buf = b
	return b
}

func (k *keys[K]) decode(b []byte) K {
	key, err := k.serde.Decode(b)
	if err != nil {
		k.m.FailDecoding("key", b, err)
	}
	return key
}

func (k *keys[K]) check(b []byte) error {
	_, err := k.serde.Decode(b)
	return err
}
