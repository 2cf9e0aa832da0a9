package graph

import (
	"context"
	"hash/crc32"

	"github.com/kolkstreams/kolk/serde"
)

// Partition returns the partition of a key in a topic with n partitions. It chooses like Java's
// producers: by the murmur2 hash of the serialized key, with the sign bit cleared.
func Partition(key []byte, n int32) int32 {
	return int32(murmur2(key)&0x7fffffff) % n
}

// murmur2 is the 32-bit hash of this name by Austin Appleby, with the seed that Kafka uses.
func murmur2(data []byte) uint32 {
	const (
		seed = 0x9747b28c
		m    = 0x5bd1e995
		r    = 24
	)
	h := seed ^ uint32(len(data))
	for ; len(data) >= 4; data = data[4:] {
		k := uint32(data[0]) | uint32(data[1])<<8 | uint32(data[2])<<16 | uint32(data[3])<<24
		k *= m
		k ^= k >> r
		k *= m
		h = h*m ^ k
	}
	switch len(data) {
	case 3:
		h ^= uint32(data[2]) << 16
		fallthrough
	case 2:
		h ^= uint32(data[1]) << 8
		fallthrough
	case 1:
		h ^= uint32(data[0])
		h *= m
	}
	h ^= h >> 13
	h *= m
	h ^= h >> 15
	return h
}

// KeyHash is the default partitioner of a Kafka client.
type KeyHash uint8

// The clients.
const (
	Java KeyHash = iota
	Librdkafka
	Sarama
)

// KeyHashes has all clients.
var KeyHashes = []KeyHash{Java, Librdkafka, Sarama}

// Code returns how a program names the partitioner, for messages.
func (h KeyHash) Code() string {
	return [...]string{Java: "topology.Partitioner{}", Librdkafka: "topology.Librdkafka", Sarama: "topology.Sarama"}[h]
}

// Client returns the name of the client, for messages.
func (h KeyHash) Client() string {
	return [...]string{Java: "Java", Librdkafka: "librdkafka", Sarama: "sarama"}[h]
}

// Partition returns the partition of an encoded key in a topic with n partitions.
func (h KeyHash) Partition(key []byte, n int32) int32 {
	switch h {
	case Librdkafka:
		return int32(crc32.ChecksumIEEE(key) % uint32(n))
	case Sarama:
		sum := uint32(2166136261) // FNV-1a; hash/fnv allocates unless it is inlined
		for _, c := range key {
			sum = (sum ^ uint32(c)) * 16777619
		}
		p := int32(sum) % n
		return max(p, -p)
	}
	return Partition(key, n)
}

// Placing says how the keys of a source get their partitions.
type Placing struct {
	Own       any // the serde of the keys in the source's topic
	Key       any // the serde whose bytes are hashed, to be bound to At
	At        serde.Target
	Hash      KeyHash
	ByKey     any  // a func(K, int) int that replaces the hash, or nil
	IsByValue bool // a function decides that may use the value

	// Group is the same for all sources whose equal keys must meet. It is 0 for one without keys.
	Group int
	// TakesAnyHash is set if the producers of the group may use any hash, as long as it is the same:
	// none is declared, and kolk places the keys of no topic.
	TakesAnyHash bool
	// IsKeyed is set if a built-in operator needs all records of a key in one task. IsTable is set if
	// the records are rows.
	IsKeyed, IsTable bool
	// IsJoined is set if the records meet those of other sources in a join or a cogroup, and not only
	// through a merge.
	IsJoined bool
	// CanFollow is set for a repartition topic that takes the declared hash of the group's other
	// topics.
	CanFollow bool
	// BindKey returns the function that encodes a pointer to a key as Key does, or else returns nil.
	// BindKey is nil if the bytes that kolk hashes are not known, or if no key of the group can have
	// other bytes.
	BindKey func(context.Context) (func(key any) []byte, error)
}
