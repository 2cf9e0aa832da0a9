package sender

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/intake"
	"github.com/kolkstreams/kolk/processor"
)

const (
	sampledOffsets    = 100 // at each end of a partition
	sampledPartitions = 8
	resampleAfter     = 10 * time.Second
)

// input is a topic that callers have written.
type input struct {
	*intake.Topic
	turn   chan struct{} // is full while a caller uses sample
	sample sample
}

// sample says how the producers of a topic place its keys.
type sample struct {
	of  shape
	at  time.Time
	fit graph.HashFit
	// isAmbiguous is set if several hashes fit. Only such a sample is repeated: callers wait for it.
	isAmbiguous bool
}

func (s *Sender) input(topic string) *input {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inputs[topic] == nil {
		s.inputs[topic] = &input{Topic: s.intake.Topic(topic), turn: make(chan struct{}, 1)}
	}
	return s.inputs[topic]
}

// Fit checks a record, and chooses its partition. n is the result of Partitions.
//
// It accepts a key that is too long for a store if the topology may drop the record or change its
// key first: in a filter, a lookup join, a processor or a key change, or under Skip or DeadLetter
// in a stream operator or aggregation.
func (s *Sender) Fit(ctx context.Context, topic string, n int32, e *engine.Encoded, headers processor.Headers) error {
	in := s.input(topic)
	err := in.Fit(e, headers, n)
	if err != nil || !in.TakesAnyPartitioner() || e.IsPlaced || e.Key == nil || n == 1 {
		return err
	}
	// In another partition than the old row, the record would have no order with it, and a tombstone
	// would never remove it from the topic.
	hash, err := s.producersHash(ctx, topic, in, n)
	if err != nil {
		return fmt.Errorf("find the partitioner of the topic: %w; nothing was written, so try again", err)
	}
	if hash != graph.Java {
		e.Partition = hash.Partition(in.Serdes.Reading.Hashed(e.Key), n)
	}
	return nil
}

func (s *Sender) producersHash(ctx context.Context, topic string, in *input, n int32) (graph.KeyHash, error) {
	select {
	case in.turn <- struct{}{}:
		defer func() { <-in.turn }()
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
	now := shape{s.c.Topics.ID(topic), n}
	isWeak := in.sample.isAmbiguous && time.Since(in.sample.at) >= resampleAfter
	if in.sample.of != now || isWeak {
		next, err := s.readSample(ctx, topic, in.Serdes.Reading, now)
		// A partition without a leader must not fail the records for the others.
		if err != nil && in.sample.of != now {
			return 0, err
		}
		if err == nil {
			in.sample = next
		}
		in.sample.at = time.Now()
	}
	hash, _ := in.sample.fit.Hash()
	return hash, nil
}

func (s *Sender) readSample(ctx context.Context, topic string, reading *graph.Reading, of shape) (sample, error) {
	ctx, cancel := context.WithTimeout(ctx, LongestSend/3)
	defer cancel()
	ranges, err := s.c.Ranges(ctx, cluster.Stable, topic)
	if err != nil {
		return sample{}, err
	}
	found, partitions := sample{of: of}, 0
	var keys [][]byte
	for _, r := range ranges {
		if r.From >= r.End || partitions == sampledPartitions {
			continue
		}
		partitions++
		first, last := r, r
		last.From = max(r.From, r.End-sampledOffsets)
		first.End = min(r.From+sampledOffsets, last.From)
		for _, part := range []changelog.Range{first, last} {
			if part.From >= part.End {
				continue
			}
			err := s.c.Read(ctx, part, func(record changelog.Record) error {
				if record.Key != nil {
					key := bytes.Clone(reading.Hashed(record.Key))
					keys = append(keys, key)
					found.fit.Add(key, r.Partition, of.partitions)
				}
				return nil
			})
			if err != nil && !errors.Is(err, changelog.ErrTruncated) { // retention was faster
				return sample{}, err
			}
		}
	}
	hash, fits := found.fit.Hash()
	found.isAmbiguous = fits && laterHashAgrees(hash, keys, of.partitions)
	return found, nil
}

// laterHashAgrees reports whether a hash after first places each key as first does.
func laterHashAgrees(first graph.KeyHash, keys [][]byte, n int32) bool {
	for other := first + 1; other <= graph.Sarama; other++ {
		differs := func(key []byte) bool { return other.Partition(key, n) != first.Partition(key, n) }
		if !slices.ContainsFunc(keys, differs) {
			return true
		}
	}
	return false
}
