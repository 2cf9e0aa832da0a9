package operator

import (
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/serde"
)

// copier returns a function that gives a copy of a value, which can be changed in place. Only if
// the values are not plain data, it calls values, which may be nil, for a serde. If it gets none,
// the function returns the value itself, and copies is false.
//
//go:noinline
func copier[V any](t *engine.Context, values func() serde.Serde[V]) (copyOf func(V) V, copies bool) {
	var (
		plan *deep.Plan
		s    serde.Serde[V]
		own  = new(V)
	)
	isShareable := deep.IsShareable(reflect.TypeFor[V]())
	if !isShareable {
		if plan = deep.For(reflect.TypeFor[V]()); plan == nil && values != nil {
			s = values()
		}
	}
	return func(v V) V {
		switch {
		case plan != nil:
			*own = v
			plan.Copy(reflect.ValueOf(own).Elem())
			return *own
		case s != nil:
			b, err := s.Encode(nil, v)
			if err == nil && b != nil {
				if *own, err = s.Decode(b); err == nil {
					return *own
				}
			}
			// The serde may refuse a row of an earlier build. The record that replaces it must not fail.
			if current.IsOutage(err) {
				throwIf(t, "copy a row through its serde", err)
			}
		}
		return v
	}, isShareable || plan != nil || s != nil
}
