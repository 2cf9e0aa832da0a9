package topology

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// Slot is one of the n places in which a ranking keeps the values of a key. Index is from 0 to n-1.
// In the ranking of a table it is the rank. In that of a stream it is not: a value that enters
// takes the slot of the one that it pushes out.
type Slot[K comparable] struct {
	Key   K
	Index int
}

func slotOf[K comparable](k K, index int) Slot[K] { return Slot[K]{k, index} }

// slotKeys writes the bytes of the key, and then the index. Only the key chooses the partition.
type slotKeys[K comparable] struct {
	span.SlotTail
	key serde.Serde[K] // set by Build
}

func (s *slotKeys[K]) String() string { return "slot(" + serde.Name(s.key) + ")" }

// WrappedSerde implements shape.Wrapper.
func (s *slotKeys[K]) WrappedSerde() any { return s.key }

func (s *slotKeys[K]) Encode(dst []byte, k Slot[K]) ([]byte, error) {
	if uint(k.Index) >= rank.MaxSlots {
		return dst, fmt.Errorf("no ranking has a slot with the index %d", k.Index)
	}
	longer, err := s.key.Encode(dst, k.Key)
	if longer == nil || err != nil {
		return longer, err
	}
	return binary.BigEndian.AppendUint16(longer, uint16(k.Index)), nil
}

func (s *slotKeys[K]) Decode(src []byte) (k Slot[K], err error) {
	n := len(src) - span.SlotSize
	if n < 0 {
		return k, fmt.Errorf("a slot's key of %d bytes, at least %d are needed for its index", len(src), span.SlotSize)
	}
	k.Index = int(binary.BigEndian.Uint16(src[n:]))
	k.Key, err = s.key.Decode(src[:n])
	return k, err
}

// Bind binds the serde of the key to its topic.
func (s *slotKeys[K]) Bind(ctx context.Context, at serde.Target) (serde.Serde[Slot[K]], error) {
	key, err := serde.Bind(ctx, s.key, at)
	return &slotKeys[K]{key: key}, err
}

// slotPartitioner returns the KeyPartitioner of slots for that of their keys, which may be nil.
func slotPartitioner[K comparable](ofKeys any) any {
	p, ok := ofKeys.(state.KeyPartitioner[K])
	if !ok {
		return nil
	}
	ofSlots := func(ctx context.Context, v state.View) (state.Locator[Slot[K]], error) {
		of, err := p(ctx, v)
		if of == nil {
			return nil, err
		}
		return func(ctx context.Context, s Slot[K], mayWait bool) (int32, bool, error) {
			return of(ctx, s.Key, mayWait)
		}, nil
	}
	return state.KeyPartitioner[Slot[K]](ofSlots)
}
