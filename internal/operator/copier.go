package operator

import (
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/serde"
)

// copier returns a function that gives a copy of a value, which can be changed in place. It returns
// nil if the values are not plain data, so that only a serde can copy them.
func copier[V any]() func(V) V {
	if deep.IsShareable(reflect.TypeFor[V]()) {
		return func(v V) V { return v }
	}
	plan, own := deep.For(reflect.TypeFor[V]()), new(V)
	if plan == nil {
		return nil
	}
	return func(v V) V {
		*own = v
		plan.Copy(reflect.ValueOf(own).Elem())
		return *own
	}
}

// copierWith is copier for all types. It calls values only if it needs a serde. If that returns
// nil, a value stays shared.
func copierWith[V any](t *engine.Context, values func() serde.Serde[V]) func(V) V {
	if own := copier[V](); own != nil {
		return own
	}
	s := values()
	if s == nil {
		return func(v V) V { return v }
	}
	return func(v V) V {
		b, err := s.Encode(nil, v)
		if err == nil {
			v, err = s.Decode(b)
		}
		throwIf(t, "copy a row through its serde", err)
		return v
	}
}
