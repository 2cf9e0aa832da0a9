package topology

import (
	"context"
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
)

// partitionOfKeys returns the function that computes the partition of a key in the topic of a
// source. It gets a pointer to the key. See state.KeyPartitioner.
func (n *node) partitionOfKeys(ctx context.Context, v state.View) (state.Locator[any], error) {
	by, mayHaveOtherBytes := n.placedBy(), false
	key, at := by.keySerde(), by.keyTarget(v.App())
	if by.byKey == nil {
		isUsers := !n.topic.Repartition
		if isUsers {
			at.Use = serde.Reads
		}
		bound, err := key.typ.Bind(ctx, key.s, at)
		if err != nil || isUsers && n.keyName() != "json" && !encodesAlike(key.s, bound) {
			return nil, err // the serde of a source need not encode
		}
		key.s, mayHaveOtherBytes = bound, isUsers && !hasOneSpelling(n.keyName()) || n.copiesKeys()
	}
	placer, topic := by.placerWith(key.typ.Codec(key.s)), by.topic.Full(v.App())
	return func(ctx context.Context, k any, mayWait bool) (int32, bool, error) {
		count := v.Partitions(topic)
		if count == 0 {
			if err := v.Err(); err != nil { // the application has just stopped
				return 0, false, err
			}
			return 0, false, fmt.Errorf("the number of partitions of topic %s is not known yet: %w", topic, state.ErrRestoring)
		}
		own, isGuess := placer, mayHaveOtherBytes // queries run concurrently
		if n.isUndeclared() && count > 1 {
			hash, isSure := v.Producers(ctx, topic, mayWait)
			own.Hash, isGuess = graph.KeyHash(hash), isGuess || !isSure
		}
		partition, err := own.Partition(k, count)
		return partition, isGuess, err
	}, nil
}

//go:noinline
func newKeyPartitioner[K comparable](src *node) state.KeyPartitioner[K] {
	return func(ctx context.Context, v state.View) (state.Locator[K], error) {
		of, err := src.partitionOfKeys(ctx, v)
		if of == nil {
			return nil, err
		}
		return func(ctx context.Context, k K, mayWait bool) (int32, bool, error) { return of(ctx, &k, mayWait) }, nil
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
