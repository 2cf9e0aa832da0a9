package operator

import (
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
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

// copierWith is copier for all types. A value that neither it nor s can copy stays shared: the
// serde of a table that is restored from its source need not encode. s may be nil.
func copierWith[V any](s serde.Serde[V]) func(V) V {
	if own := copier[V](); own != nil {
		return own
	}
	return func(v V) V {
		if s == nil {
			return v
		}
		if b, err := s.Encode(nil, v); err == nil && b != nil {
			if own, err := s.Decode(b); err == nil {
				return own
			}
		}
		return v
	}
}
