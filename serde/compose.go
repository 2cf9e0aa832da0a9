package serde

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/lenient"
)

// List returns a serde for slices, compatible with Java's ListSerde. It writes the number of
// elements, then the length and the bytes of each element. Decode returns an error for a null
// element, unless T is a pointer type or the element's serde is Nullable.
func List[T any](element Serde[T]) Serde[[]T] { return list[T]{element} }

type list[T any] struct{ element Serde[T] }

// The first byte of Java's list format says how the sizes of elements are stored. This value means
// that each element has its own size.
const variableSizes = 1

func (l list[T]) String() string { return "list(" + Name(l.element) + ")" }

func (l list[T]) Encode(dst []byte, v []T) ([]byte, error) {
	if len(v) > math.MaxInt32 {
		return dst, fmt.Errorf("serde: list of %d elements is too long", len(v))
	}
	dst = binary.BigEndian.AppendUint32(append(dst, variableSizes), uint32(len(v)))
	for i, x := range v {
		at := len(dst)
		dst = append(dst, 0, 0, 0, 0)
		if isNull(l.element, x) {
			binary.BigEndian.PutUint32(dst[at:], math.MaxUint32)
			continue
		}
		longer, err := l.element.Encode(dst, x)
		if err != nil {
			return dst[:at], fmt.Errorf("serde: element %d of a list: %w", i, err)
		}
		if longer == nil {
			binary.BigEndian.PutUint32(dst[at:], math.MaxUint32)
			continue
		}
		dst = longer
		binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	}
	return dst, nil
}

func (l list[T]) Decode(src []byte) ([]T, error) {
	if len(src) < 5 || src[0] != variableSizes {
		return nil, errors.New("serde: not a list of elements with sizes")
	}
	n, src := binary.BigEndian.Uint32(src[1:]), src[5:]
	if uint64(n)*4 > uint64(len(src)) {
		return nil, fmt.Errorf("serde: list says %d elements in %d bytes", n, len(src))
	}
	out := make([]T, 0, n)
	for i := range n {
		if len(src) < 4 {
			return nil, fmt.Errorf("serde: list ends before element %d of %d", i, n)
		}
		size, rest := binary.BigEndian.Uint32(src), src[4:]
		if size == math.MaxUint32 {
			var null T
			if n, ok := l.element.(Nullable[T]); ok {
				null = n.Null()
			} else if !IsNil(null) {
				return nil, fmt.Errorf("serde: element %d of a list is null; use Optional for its serde", i)
			}
			out, src = append(out, null), rest
			continue
		}
		if uint64(size) > uint64(len(rest)) {
			return nil, fmt.Errorf("serde: element %d of a list says %d bytes, %d are left", i, size, len(rest))
		}
		v, err := l.element.Decode(rest[:size])
		if errors.Is(err, lenient.ErrNull) { // not wrapped, or Optional would take the list for null
			return nil, fmt.Errorf("serde: element %d of a list: %v", i, err)
		}
		if err != nil {
			return nil, fmt.Errorf("serde: element %d of a list: %w", i, err)
		}
		out, src = append(out, v), rest[size:]
	}
	if len(src) > 0 {
		return nil, fmt.Errorf("serde: %d bytes after the last element of a list", len(src))
	}
	return out, nil
}

// Bind binds the serde of the elements.
func (l list[T]) Bind(ctx context.Context, at Target) (Serde[[]T], error) {
	element, err := Bind(ctx, l.element, at)
	return list[T]{element}, err
}

func isNull[T any](s Serde[T], v T) bool {
	n, ok := s.(Nullable[T])
	return ok && n.IsNull(v)
}

// Optional returns a serde that represents Kafka's null as a nil pointer. Use it if null values
// have a meaning in your application. Otherwise sources drop records with a null value, and your
// functions never get them.
func Optional[T any](s Serde[T]) Serde[*T] { return optional[T]{s} }

type optional[T any] struct{ inner Serde[T] }

func (o optional[T]) String() string { return "optional(" + Name(o.inner) + ")" }

func (o optional[T]) Encode(dst []byte, v *T) ([]byte, error) {
	if v == nil {
		return nil, nil
	}
	return o.inner.Encode(dst, *v)
}

func (o optional[T]) Decode(src []byte) (*T, error) { return pointerTo(o.inner.Decode(src)) }

// DecodeWith implements Headed.
func (o optional[T]) DecodeWith(src []byte, header func(string) []byte) (*T, error) {
	return pointerTo(DecodeWith(o.inner, src, header))
}

func pointerTo[T any](v T, err error) (*T, error) {
	switch {
	case err == nil:
		return &v, nil
	case errors.Is(err, lenient.ErrNull):
		return nil, nil
	}
	return nil, err
}

// Bind binds the inner serde.
func (o optional[T]) Bind(ctx context.Context, at Target) (Serde[*T], error) {
	inner, err := Bind(ctx, o.inner, at)
	return optional[T]{inner}, err
}

func (o optional[T]) Null() *T         { return nil }
func (o optional[T]) IsNull(v *T) bool { return v == nil }

// Func returns a Serde with the given functions. They must follow the rules of Serde.Encode and
// Serde.Decode.
func Func[T any](encode func(dst []byte, v T) ([]byte, error), decode func(src []byte) (T, error)) Serde[T] {
	return &funcs[T]{encode, decode}
}

// funcs is used as a pointer, because Go cannot compare structs with functions.
type funcs[T any] struct {
	encode func([]byte, T) ([]byte, error)
	decode func([]byte) (T, error)
}

func (f *funcs[T]) String() string                         { return "func(" + reflect.TypeFor[T]().String() + ")" }
func (f *funcs[T]) Encode(dst []byte, v T) ([]byte, error) { return f.encode(dst, v) }
func (f *funcs[T]) Decode(src []byte) (T, error)           { return f.decode(src) }
