package operator

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/serde"
)

// Placer computes the partition that a key has in a topic. It is for one goroutine.
type Placer[K comparable] struct {
	Topic string
	Key   serde.Serde[K]
	Tail  int // see Target
	Hash  engine.KeyHash
	ByKey func(k K, n int) int // replaces the hash, unless it is nil
	buf   []byte
}

// Partition returns one of n partitions.
func (p *Placer[K]) Partition(k K, n int32) (_ int32, err error) {
	if p.ByKey != nil {
		at := p.ByKey(k, int(n))
		if at < 0 || at >= int(n) {
			return 0, fmt.Errorf("PartitionedByKey of topic %s returned partition %d of %d", p.Topic, at, n)
		}
		return int32(at), nil
	}
	if p.buf, err = p.Key.Encode(p.buf[:0], k); err != nil {
		return 0, fmt.Errorf("encode key as in topic %s: %w", p.Topic, err)
	}
	return p.Hash.Partition(p.buf[:max(0, len(p.buf)-p.Tail)], n), nil
}

// TryEncode returns the bytes of a key, or nil if the serde fails or panics. It is for keys that
// the program may never encode itself.
func TryEncode[K any](s serde.Serde[K], dst []byte, k K) (b []byte) {
	if recoverIf(true, func() (err error) { b, err = s.Encode(dst, k); return err }) != nil {
		return nil
	}
	return b
}

// CheckSpelling adds a comparison to CheckPartitions: of the bytes that have decided the partition
// of a key, with those of own. by is the Placer with which the topic is written, or nil.
func (s *Source[K, V]) CheckSpelling(own serde.Serde[K], by *Placer[K]) {
	var buf []byte
	s.checkSpelling = func(key []byte) {
		if by != nil {
			by.buf = TryEncode(by.Key, by.buf[:0], s.k)
			key = by.buf
		}
		if buf = TryEncode(own, buf[:0], s.k); buf != nil && key != nil {
			s.check.Spelling.Count(key, buf)
		}
	}
}
