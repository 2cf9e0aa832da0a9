// Package buffer implements stores in which operators keep records back.
//
//   - Join has the records of one side of a join of two streams, for their future partners.
//   - Unmatched has the records of a left or outer join that have found no partner yet.
//   - Suppressed has the updates of a table that a Suppress or Throttle holds back.
//
// Their rows have the formats of Kafka Streams, on disk and in the changelog.
//
// The records that operator.Delay holds back are in a key-value store instead.
package buffer

import (
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// base has what all stores of this package have in common.
type base struct {
	name   string
	env    state.Env
	share  state.Share
	broken *state.Broken
}

// Name returns the name of the store.
func (s *base) Name() string { return s.name }

// check panics if the store has failed before.
func (s *base) check() {
	if s.broken != nil {
		panic(*s.broken)
	}
}

// Fail makes the store unusable and panics with a state.Broken. Call it if the store's content is
// damaged.
func (s *base) Fail(format string, args ...any) {
	s.broken = &state.Broken{Store: s.name, Err: fmt.Errorf(format, args...)}
	panic(*s.broken)
}

// Expire implements state.Live. It does nothing: Join drops whole segments, and the rows of the
// other stores are deleted when they are sent.
func (s *base) Expire(int64, int) bool { return false }

var errClosed = errors.New("the store is closed")

// Close implements state.Live.
func (s *base) Close() {
	s.share.Hold(s.env.Budget, 0)
	s.broken = &state.Broken{Store: s.name, Err: errClosed}
}

// Serde returns a serde for keys or values of a store's rows, which are bytes already. of is the
// serde of the records' keys or values; its name is part of the store's format.
func Serde[T string | []byte](of any) serde.Serde[T] { return rawSerde[T]{of} }

type rawSerde[T string | []byte] struct{ of any }

// WrappedSerde implements shape.Wrapper.
func (s rawSerde[T]) WrappedSerde() any { return s.of }

func (s rawSerde[T]) String() string                         { return "buffer(" + serde.Name(s.of) + ")" }
func (s rawSerde[T]) Encode(dst []byte, v T) ([]byte, error) { return append(dst, v...), nil }
func (s rawSerde[T]) Decode(src []byte) (T, error)           { return T(append([]byte{}, src...)), nil }
