package engine

import (
	"hash/crc32"
	"hash/fnv"
)

// KeyHash is the default partitioner of a Kafka client.
type KeyHash uint8

// The clients.
const (
	Java KeyHash = iota
	Librdkafka
	Sarama
)

// Partition returns the partition of an encoded key in a topic with n partitions.
func (h KeyHash) Partition(key []byte, n int32) int32 {
	switch h {
	case Librdkafka:
		return int32(crc32.ChecksumIEEE(key) % uint32(n))
	case Sarama:
		sum := fnv.New32a()
		sum.Write(key)
		p := int32(sum.Sum32()) % n
		return max(p, -p)
	}
	return Partition(key, n)
}

// KeyHashOf returns the hash of a topic. Users would see an exported field or method.
func KeyHashOf[K comparable, V any](t TopicCodecs[K, V]) KeyHash { return t.hash }

// SetKeyHash sets the hash of a topic.
func SetKeyHash[K comparable, V any](t *TopicCodecs[K, V], h KeyHash) { t.hash = h }
