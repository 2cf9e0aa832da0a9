package operator

import (
	"encoding/binary"

	murmur "github.com/twmb/murmur3"
)

// hash128 is the hash of a left row in a foreign-key join.
type hash128 [16]byte

// murmur3 returns MurmurHash3 in its 128-bit variant for 64-bit machines, with the seed and the
// byte order that Kafka Streams uses.
func murmur3(data []byte) (out hash128) {
	const seed = 104729
	h1, h2 := murmur.SeedSum128(seed, seed, data)
	binary.BigEndian.PutUint64(out[:], h1)
	binary.BigEndian.PutUint64(out[8:], h2)
	return out
}
