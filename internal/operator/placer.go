package operator

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Placer computes the partition that a key has in a topic. It is for one goroutine.
type Placer struct {
	Topic string
	Key   Codec
	Tail  int // see Target
	Hash  graph.KeyHash
	ByKey func(k any, n int) int // replaces the hash, unless it is nil
	buf   []byte
}

// Partition returns one of n partitions. k points to the key.
func (p *Placer) Partition(k any, n int32) (_ int32, err error) {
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
func TryEncode(s Codec, dst []byte, k any) (b []byte) {
	if recoverIf(true, func() (err error) { b, err = s.Encode(dst, k); return err }) != nil {
		return nil
	}
	return b
}

// CheckSpelling adds a comparison to CheckPartitions: of the bytes that have decided the partition
// of a key, with those of own. by is the Placer with which the topic is written, or nil.
func (s *Source) CheckSpelling(own Codec, by *Placer) {
	var buf []byte
	s.checkSpelling = func(key []byte) {
		if by != nil {
			by.buf = TryEncode(by.Key, by.buf[:0], s.port.Key)
			key = by.buf
		}
		if buf = TryEncode(own, buf[:0], s.port.Key); buf != nil && key != nil {
			s.check.Spelling.Count(key, buf)
		}
	}
}
