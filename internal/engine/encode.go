package engine

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Encoded is a record that a caller sends to an input.
type Encoded struct {
	Key, Value []byte
	Partition  int32 // -1 if any will do
	// IsPlaced is set if a declared partitioner has chosen Partition, and IsByFunction if that is a
	// function of the user.
	IsPlaced, IsByFunction bool
	SentKey, SentValue     graph.Sent
}

// Encode encodes a record as a sink would, for a topic with n partitions.
func Encode[K comparable, V any](c TopicCodecs[K, V], key K, isNullKey bool, value V, n int32) (e Encoded, err error) {
	if c.Key == nil || c.Value == nil {
		return e, errors.New("the Topic lacks a serde; give both to NewTopic")
	}
	if !isNullKey {
		if e.Key, err = c.Key.Encode(nil, key); err != nil {
			return e, fmt.Errorf("encode the key: %w", err)
		}
	}
	if v := reflect.ValueOf(&value).Elem(); v.Kind() != reflect.Pointer || !v.IsNil() {
		if e.Value, err = c.Value.Encode(nil, value); err != nil {
			return e, fmt.Errorf("encode the value: %w", err)
		}
	}
	e.SentKey = graph.Sent{Codec: c.Key, Given: &key, Bytes: e.Key}
	e.SentValue = graph.Sent{Codec: c.Value, Given: &value, Bytes: e.Value}
	e.IsByFunction = c.Partition != nil
	e.IsPlaced = e.IsByFunction || c.hash != graph.Java
	switch {
	case c.Partition != nil:
		p := c.Partition(key, value, int(n))
		if e.Partition = int32(p); p < 0 || p >= int(n) {
			return e, fmt.Errorf("the partitioner chose partition %d; the topic has partitions 0 to %d", p, n-1)
		}
	case e.Key == nil:
		e.Partition = -1
	default:
		e.Partition = c.hash.Partition(e.Key[:max(0, len(e.Key)-c.Tail)], n)
	}
	return e, nil
}
