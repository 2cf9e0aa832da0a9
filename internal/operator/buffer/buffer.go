// Package buffer implements stores in which operators keep records back.
//
//   - Join has the records of one side of a join of two streams, for their future partners.
//   - Unmatched has the records of a left or outer join that have found no partner yet.
//   - Suppressed has the updates of a table that a Suppress or Throttle holds back.
//
// Their rows have the formats of Kafka Streams, on disk and in the changelog. Package rows keeps
// them.
//
// The records that operator.Delay holds back are in a key-value store instead: see Waiting.
package buffer

import (
	"cmp"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// Serde returns a serde for keys or values of a store's rows, which are bytes already. of is the
// serde of the records' keys or values; its name is part of the store's format.
func Serde[T string | []byte](of any) serde.Serde[T] { return rawSerde[T]{of} }

type rawSerde[T string | []byte] struct{ of any }

// WrappedSerde implements shape.Wrapper.
func (s rawSerde[T]) WrappedSerde() any { return s.of }

func (s rawSerde[T]) String() string                         { return "buffer(" + serde.Name(s.of) + ")" }
func (s rawSerde[T]) Encode(dst []byte, v T) ([]byte, error) { return append(dst, v...), nil }

func (s rawSerde[T]) Decode(src []byte) (T, error) {
	v, err := serde.Bytes().Decode(src)
	return T(v), err
}

// Waiting returns the layout of a key-value store of records that wait, in the order of a time or a
// number. key and value are the serdes of the records.
//
//	name   0 (1) | time or number (8) | key | number or flags (4)
//	value  a Value that has only a new value
func Waiting(key, value any) state.Layout {
	return state.Layout{Form: state.ByKey, Key: key, Value: value, Rewrite: rewrite, IsInternal: true,
		Margins:   func([]byte) (head, tail int) { return 9, 4 },
		ValueName: func(value any) string { return serde.Name(Serde[[]byte](value)) }}
}

// rewrite is state.Layout.Rewrite for rows that are a Value.
func rewrite(row []byte, f func(*[]byte) error) ([]byte, error) {
	v, err := ParseValue(row)
	err = cmp.Or(err, f(&v.Prior), f(&v.Old), f(&v.New))
	return v.Append(nil), err
}
