package topology

import (
	"context"
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// partitionOfKeys returns the function that computes the partition of a key in the topic of a
// source. It gets a pointer to the key. See state.KeyPartitioner.
func (n *node) partitionOfKeys(
	ctx context.Context, v state.View,
) (_ func(any) (int32, error), isGuess bool, err error) {
	by := n.placedBy()
	key, at := by.keySerde(), by.keyTarget(v.App())
	if by.byKey == nil {
		isUsers := !n.topic.Repartition
		if isUsers {
			at.Use = serde.Reads
		}
		bound, err := key.typ.Bind(ctx, key.s, at)
		if err != nil || isUsers && n.keyName() != "json" && !encodesAlike(key.s, bound) {
			return nil, false, err // the serde of a source need not encode
		}
		key.s, isGuess = bound, isUsers && !hasOneSpelling(n.keyName()) || n.copiesKeys()
	}
	placer, topic := by.placerWith(key.typ.Codec(key.s)), by.topic.Full(v.App())
	return func(k any) (int32, error) {
		count := v.Partitions(topic)
		if count == 0 {
			if err := v.Err(); err != nil { // the application has just stopped
				return 0, err
			}
			return 0, fmt.Errorf("the number of partitions of topic %s is not known yet: %w", topic, state.ErrRestoring)
		}
		own := placer // queries run concurrently
		return own.Partition(k, count)
	}, isGuess, nil
}

//go:noinline
func newKeyPartitioner[K comparable](src *node) state.KeyPartitioner[K] {
	return func(ctx context.Context, v state.View) (func(K) (int32, error), bool, error) {
		of, isGuess, err := src.partitionOfKeys(ctx, v)
		if of == nil {
			return nil, false, err
		}
		return func(k K) (int32, error) { return of(&k) }, isGuess, nil
	}
}

// keyPartitionerOf returns the KeyPartitioner of a store that n writes under the keys of its
// records. It returns nil if the partition of a key depends on more than the key.
func keyPartitionerOf[K comparable](n *node) any {
	for _, src := range n.sources() {
		if src.keyType == reflect.TypeFor[K]() && src.partitionsLike == nil && (!src.hasPartitioner || src.byKey != nil) {
			return newKeyPartitioner[K](src)
		}
	}
	return nil
}
