package worker

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/markers"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state"
)

// sink hands the records of a worker's tasks to its producer. The client keeps a record until the
// broker has acknowledged it. So keys and values are copied into chunks, and records are allocated
// in slabs, which the garbage collector frees as a whole.
type sink struct {
	ctx       context.Context
	driver    *exactlyonce.Driver
	topics    *cluster.Topics
	markers   *markers.Guard // nil without transactions
	chunk     []byte
	slab      []kgo.Record
	headers   []kgo.RecordHeader // for the records of slab
	last      *kgo.Record        // the newest record
	turn      int32              // spreads records without a key
	trace     context.Context    // of the record that is being processed; nil if it is not traced
	trail     trail
	ages      *outputAges
	stalls    stalls
	sentTimes sentTimes
	sizes
	// All topics accept records with times between from and to. Both are computed anew for a record
	// outside of them, because the limits of topics move with the clock.
	from, to  int64
	slowClock *slowClock
	// mostUnsent is how much memory may wait for the brokers; 0 leaves it to volume and the client.
	mostUnsent int64
	earlySends earlySends
	volume     volume
	quota      *quota
}

const (
	chunkSize = 64 << 10
	slabSize  = 256
)

// Emit implements engine.Sink.
func (s *sink) Emit(topic string, partition int32, key, value []byte, at int64, headers []engine.Header) error {
	if (at < s.from || at > s.to) && at != state.NoTime {
		now := s.slowClock.now()
		s.from, s.to = s.topics.AcceptedTimes(now)
		if err := s.topics.Refusal(topic, at, now); err != nil {
			return err
		}
	}
	if key == nil && s.topics.NeedsKeys(topic) {
		return fmt.Errorf("topic %s is compacted, so it takes no record without a key: give the record a key, "+
			"or drop it before the sink", topic)
	}
	if partition < 0 {
		n, err := s.topics.LookUp(topic)
		if err != nil {
			return fmt.Errorf("topic %s: %w", topic, err)
		}
		if n <= 0 {
			return fmt.Errorf("topic %s does not exist; create it", topic)
		}
		partition = s.turn % n
	}
	r := s.record(topic, partition, key, value, at, s.sentTimes.add(topic, at, headers))
	r.Context = s.trace
	if s.limits != nil {
		isTooLarge := s.isTooLarge(r)
		if isTooLarge && s.limits[topic].refused != nil {
			return fmt.Errorf("a record of %d bytes is too large for topic %s: %s%s", cluster.RecordSize(r), topic, largerTopic,
				s.otherLimits(topic))
		}
		s.prepare(r, isTooLarge)
	} else if s.batches.IsFull(r) {
		s.flush()
	}
	if err := s.ages.protect(topic, at); err != nil {
		s.driver.Fail(s.ctx, r, err)
		return nil
	}
	if s.markers != nil {
		s.markers.Add(r)
	}
	s.trail.add(r)
	s.send(r, func(r *kgo.Record) { s.driver.Produce(s.ctx, r) })
	return nil
}

func (s *sink) record(topic string, partition int32, key, value []byte, at int64, headers []engine.Header) *kgo.Record {
	if len(s.slab) == 0 {
		s.sendEarly()
		s.makeRoom()
		s.foreseeStalls()
		s.slab = make([]kgo.Record, slabSize)
		s.headers = nil // rare headers would keep old chunks alive
		s.turn = (s.turn + 1) & 0x7fffffff
	}
	r := &s.slab[0]
	s.slab, s.last = s.slab[1:], r
	r.Topic, r.Partition, r.Key, r.Value = topic, partition, s.keep(key), s.keep(value)
	if at != state.NoTime { // else the client sets the time of sending
		r.Timestamp = time.UnixMilli(at)
	}
	if n := len(headers); n > 0 {
		if len(s.headers) < n {
			s.headers = make([]kgo.RecordHeader, max(n, slabSize))
		}
		r.Headers, s.headers = s.headers[:n:n], s.headers[n:]
		for i, h := range headers {
			r.Headers[i] = kgo.RecordHeader{Key: h.Key, Value: s.keep(h.Value)}
		}
	}
	return r
}

// makeRoom waits for the brokers if too much is unsent. A lower limit of the client would also
// refuse large records.
func (s *sink) makeRoom() {
	if s.driver == nil {
		return
	}
	client := s.driver.Client()
	unsent := client.BufferedProduceBytes()
	lacksMemory := s.mostUnsent > 0 && unsent+client.BufferedProduceRecords()*cluster.RecordCost > s.mostUnsent
	isFarAhead := unsent > 2*s.volume.mostUnsent() // as with large records: see keepPace
	if lacksMemory || isFarAhead {
		s.flush()
	}
}

// keep copies b. A null value, nil, stays nil, and an empty one stays empty.
func (s *sink) keep(b []byte) []byte {
	if b == nil {
		return nil
	}
	if s.chunk == nil || cap(s.chunk)-len(s.chunk) < len(b) {
		s.volume.add(len(s.chunk))
		s.makeRoom()
		s.chunk = make([]byte, 0, max(chunkSize, len(b)))
		s.foreseeStalls()
	}
	at := len(s.chunk)
	s.chunk = append(s.chunk, b...)
	return s.chunk[at:len(s.chunk):len(s.chunk)]
}
