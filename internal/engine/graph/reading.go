package graph

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/serde"
)

// Reading says how a source reads its topic, so that Send can check a record before the write.
type Reading struct {
	// Bind returns a Decoder that is safe for concurrent use.
	Bind func(ctx context.Context, topic string, use serde.Use) (Decoder, error)
	// Partition is the topic's partitioner for the results of a Decoder; nil if a hash decides.
	Partition func(key, value any, n int) int
	// CheckSerdes returns an error if a caller's serdes have not written what the topic's own would.
	CheckSerdes func(key, value Sent) error
	IsByValue   bool // Partition may use the value
	Tail        int  // bytes at the end of a key that are not hashed
}

// Sent is the key or the value of a record of Send.
type Sent struct {
	Codec any // of the caller's Topic
	Given any // a pointer to what Codec has encoded
	Bytes []byte
}

// Decoder returns pointers to the key and the value of a record. header is nil if the serdes get no
// headers.
type Decoder func(key, value []byte, header func(name string) []byte) (k, v any, err error)

// RowKey returns the key of a record as a table stores it, which a producer may have encoded
// differently.
type RowKey func(key []byte, header func(name string) []byte) ([]byte, error)

// Hashed returns the bytes of a key that decide its partition.
func (r *Reading) Hashed(key []byte) []byte { return key[:max(0, len(key)-r.Tail)] }

// HashFit finds the client whose partitioner has placed some keys. The zero value is ready.
type HashFit struct {
	keys   int64
	placed [Sarama + 1]int64 // keys that are where each hash puts them
}

// Add notes that a key is in one of n partitions.
func (f *HashFit) Add(key []byte, partition, n int32) {
	f.keys++
	for h := range f.placed {
		if KeyHash(h).Partition(key, n) == partition {
			f.placed[h]++
		}
	}
}

// Plus returns the fit of the keys of both.
func (f HashFit) Plus(o HashFit) HashFit {
	f.keys += o.keys
	for h := range f.placed {
		f.placed[h] += o.placed[h]
	}
	return f
}

// Keys returns the number of keys.
func (f HashFit) Keys() int64 { return f.keys }

// Fits reports whether a hash has placed all keys.
func (f HashFit) Fits(h KeyHash) bool { return f.placed[h] == f.keys }

// Hash returns the first hash that fits all keys. If none does, it returns Java and false.
func (f HashFit) Hash() (_ KeyHash, fits bool) {
	h := slices.Index(f.placed[:], f.keys)
	return KeyHash(max(0, h)), h >= 0
}

// IsAmbiguous reports whether several hashes fit all keys, as they do if there is none.
func (f HashFit) IsAmbiguous() bool {
	first, fits := f.Hash()
	return fits && slices.Contains(f.placed[first+1:], f.keys)
}

// Usual returns the hash that has placed all keys but a few strays. If none has, it returns Java
// and false.
func (f HashFit) Usual() (_ KeyHash, exists bool) {
	most := slices.Max(f.placed[:])
	if !IsNearlyAll(most, f.keys) {
		return Java, false
	}
	return KeyHash(slices.Index(f.placed[:], most)), true
}

// IsNearlyAll reports whether at most one key in 20 is missing from a part. Such strays come from
// somebody who has sent a record by hand, and say nothing about a topic's producers.
func IsNearlyAll(part, all int64) bool { return 20*part >= 19*all }
