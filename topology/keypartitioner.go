package topology

import (
	"context"
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// newKeyPartitioner returns the function that computes the partition of a key in the topic of a
// source.
func newKeyPartitioner[K comparable](src *node) state.KeyPartitioner[K] {
	return func(ctx context.Context, v state.View) (_ func(K) (int32, error), isGuess bool, err error) {
		by := src.placedBy()
		key, at := by.keySerde[K](), by.keyTarget(v.App())
		if by.byKey == nil {
			isUsers := !src.topic.Repartition
			if isUsers {
				at.Use = serde.Reads
			}
			bound, err := serde.Bind(ctx, key, at)
			if err != nil || isUsers && src.keyName() != "json" && !encodesAlike(key, bound) {
				return nil, false, err // the serde of a source need not encode
			}
			key, isGuess = bound, isUsers && !hasOneSpelling(src.keyName()) || src.copiesKeys()
		}
		placer, topic := by.placerWith(key), by.topic.Full(v.App())
		return func(k K) (int32, error) {
			n := v.Partitions(topic)
			if n == 0 {
				return 0, fmt.Errorf("the number of partitions of topic %s is not known yet: %w", topic, state.ErrRestoring)
			}
			own := placer // queries run concurrently
			return own.Partition(k, n)
		}, isGuess, nil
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
