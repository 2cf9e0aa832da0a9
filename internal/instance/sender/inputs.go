package sender

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/intake"
	"github.com/kolkstreams/kolk/processor"
)

func (s *Sender) input(topic string) *intake.Topic {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inputs[topic] == nil {
		s.inputs[topic] = s.intake.Topic(topic)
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
	// In another partition than the producers' records of its key, the record would miss their state
	// and have no order with them. A tombstone would never remove them from the topic.
	hash, err := s.keys.Place(ctx, topic)
	if err != nil {
		return fmt.Errorf("find the partitioner of the topic: %w; nothing was written, so try again", err)
	}
	if hash != graph.Java {
		e.Partition = hash.Partition(in.Serdes.Reading.Hashed(e.Key), n)
	}
	return nil
}
