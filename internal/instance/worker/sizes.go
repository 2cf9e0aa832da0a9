package worker

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
)

// sizes is what a sink knows of records that are too large. A refusal names neither the input nor
// its cause: the client's limit, the batch, or the record. So the transaction is repeated, with one
// cause less each time, until Emit refuses the record itself.
type sizes struct {
	batches *cluster.Batches
	// tooLarge has, by topic, the sizes of records that the broker has refused.
	tooLarge map[string][]int
	// isUnsure is set if the next refusal proves nothing about its record.
	isUnsure bool

	flushWithin time.Duration
	flushes     flushes
}

// flushes are those of the open transaction.
type flushes struct {
	took   time.Duration
	isLate bool // one has not ended in time
}

func newSizes(env *Env) sizes {
	s := sizes{batches: env.Cluster.Batches(), tooLarge: make(map[string][]int), flushWithin: env.TransactionTimeout}
	if env.Guarantee == exactlyonce.AtLeastOnce { // as long as a commit waits, since no transaction times out
		s.flushWithin = max(s.flushWithin, 2*time.Minute)
	}
	return s
}

const largerTopic = "raise its max.message.bytes, or make the record smaller"

// flush waits until the client has sent its batches. If that takes too long, it leaves the wait to
// the commit, and batches may grow too large meanwhile.
func (s *sink) flush() {
	if s.flushes.isLate {
		return
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(s.ctx, s.flushWithin)
	defer cancel()
	if s.driver.Client().Flush(ctx) != nil {
		s.isUnsure, s.flushes.isLate = true, true
	}
	s.flushes.took += time.Since(began)
}

// mayFit reports whether a record that was refused for its size should be sent again.
func (s *sink) mayFit(e *exactlyonce.ProduceError) bool {
	switch {
	case s.isUnsure:
		s.isUnsure = false
	case s.batches.Lower(s.ctx, e.Topic, e.RecordSize):
	case s.batches.Admit(e.Topic):
		s.isUnsure = s.batches.HasRequestLimit() // the abort has already made the next client
	default:
		return false
	}
	return true
}

// refuse makes Emit refuse a record. It returns false if that has not helped before.
func (s *sink) refuse(e *exactlyonce.ProduceError) bool {
	if slices.Contains(s.tooLarge[e.Topic], e.RecordSize) {
		return false
	}
	s.tooLarge[e.Topic] = append(s.tooLarge[e.Topic], e.RecordSize)
	return true
}

// isTooLarge reports whether the broker has refused a record of this size, or a smaller one while
// this one exceeds the topic's limit even when compressed.
func (s *sink) isTooLarge(topic string, refused []int, key, value []byte, headers []engine.Header) bool {
	const added = 1 << 10 // hooks of the client add headers, as for tracing
	n, limit := size(key, value, headers), int(s.topics.BatchLimit(topic))
	if slices.Contains(refused, n) {
		return true
	}
	if n <= limit || n+added < slices.Min(refused) {
		return false
	}
	c, ok := s.driver.Client().OptValue(kgo.WithCompressor).(kgo.Compressor)
	if !ok {
		return true
	}
	all := slices.Concat(key, value)
	for _, h := range headers {
		all = append(append(all, h.Key...), h.Value...)
	}
	compressed, _ := c.Compress(new(bytes.Buffer), all)
	return len(compressed) > limit
}
