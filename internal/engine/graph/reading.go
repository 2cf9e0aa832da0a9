package graph

import (
	"context"

	"github.com/kolkstreams/kolk/serde"
)

// Reading says how a source reads its topic, so that Send can check a record before the write.
type Reading struct {
	// Bind returns a Decoder that is safe for concurrent use.
	Bind func(ctx context.Context, topic string, use serde.Use) (Decoder, error)
	// Partition is the topic's partitioner for the results of a Decoder; nil if a hash decides.
	Partition func(key, value any, n int) int
	IsByValue bool // Partition may use the value
	Tail      int  // bytes at the end of a key that are not hashed
}

// Decoder returns pointers to the key and the value of a record. header is nil if the serdes get no
// headers.
type Decoder func(key, value []byte, header func(name string) []byte) (k, v any, err error)

// Hashed returns the bytes of a key that decide its partition.
func (r *Reading) Hashed(key []byte) []byte { return key[:max(0, len(key)-r.Tail)] }

// HashFit finds the client whose partitioner has placed some keys. The zero value is ready.
type HashFit struct{ isRuledOut [Sarama + 1]bool }

// Add notes that a key is in one of n partitions.
func (f *HashFit) Add(key []byte, partition, n int32) {
	for h, isRuledOut := range f.isRuledOut {
		f.isRuledOut[h] = isRuledOut || KeyHash(h).Partition(key, n) != partition
	}
}

// Hash returns the first hash that fits all keys. If none does, it returns Java and false.
func (f *HashFit) Hash() (_ KeyHash, fits bool) {
	for h, isRuledOut := range f.isRuledOut {
		if !isRuledOut {
			return KeyHash(h), true
		}
	}
	return Java, false
}
