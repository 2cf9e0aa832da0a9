package operator

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/kolkstreams/kolk/internal/codec/jsonplan"
	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/serde"
)

// JSON returns a serde with the name, the shape and the bytes of serde.JSON. It reads strictly, so
// it is only for stores and repartition topics.
func (t *Type) JSON() any {
	return reflect.NewAt(reflect.TypeOf(t.json).Elem(), unsafe.Pointer(jsonplan.Of(t.Of))).Interface()
}

// defaultJSON is compiled for every type of every topology. serde.JSON would cost several times as
// many functions.
type defaultJSON[T any] jsonplan.Plan

func (*defaultJSON[T]) String() string             { return "json" }
func (*defaultJSON[T]) JSONType() *shape.Type      { return shape.Of(reflect.TypeFor[T]()) }
func (j *defaultJSON[T]) JSONPlan() *jsonplan.Plan { return (*jsonplan.Plan)(j) }

//go:noinline
func (j *defaultJSON[T]) Encode(dst []byte, v T) ([]byte, error) {
	if serde.IsNil(v) {
		return nil, nil
	}
	dst, err := (*jsonplan.Plan)(j).Append(dst, unsafe.Pointer(&v))
	return dst, jsonError(err)
}

//go:noinline
func (j *defaultJSON[T]) Decode(src []byte) (v T, err error) {
	err = (*jsonplan.Plan)(j).Decode(src, unsafe.Pointer(&v), jsonplan.Strict)
	return v, jsonError(err)
}

//go:noinline
func jsonError(err error) error {
	if err != nil {
		return fmt.Errorf("serde: %w", err)
	}
	return nil
}
