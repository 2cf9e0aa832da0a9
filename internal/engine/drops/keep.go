package drops

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// The headers that a record in graph.DroppedTopic has besides those of a dead letter.
const (
	// TimeHeader has the event time in ms. The timestamp is the time of writing, or retention would
	// delete a late record at once, and never one with a future date.
	TimeHeader = "kolk.time"
	// OmittedHeader says that the record was too large, and has lost its key, value and own headers.
	OmittedHeader = "kolk.omitted"
)

// keep writes a dropped record, for which hasLetter holds, to graph.DroppedTopic. That is no
// failure, so it is not counted or reported as a dead letter.
func (s *Counters) keep(n *graph.Node, reason string, r *current.Rec) {
	partition := s.config.Partition % max(s.config.Partitions(s.keptIn), 1)
	eventTime := input.Header{Key: TimeHeader, Value: strconv.AppendInt(nil, r.Time, 10)}
	l, headers := s.letter(n.Name, reason, nil, r)
	s.hasUncommitted = true
	err := s.config.Emit(s.keptIn, partition, l.Key, l.Value, s.config.Wall(), append(headers, eventTime))
	if isRefusal(err) { // the headers can make a record too large that fitted into its input
		headers = slices.DeleteFunc(headers, func(h input.Header) bool { return !describesDrop(h) })
		headers = append(headers, eventTime, input.Header{Key: OmittedHeader, Value: []byte("true")})
		err = s.config.Emit(s.keptIn, partition, nil, nil, s.config.Wall(), headers)
	}
	if err != nil {
		s.stop("produce", n, fmt.Errorf("keep a dropped record in %s: %w", s.keptIn, err))
	}
}

// describesDrop reports whether a header says where a record is from, or how it was dropped.
func describesDrop(h input.Header) bool {
	switch h.Key {
	case "__streams.errors.topic", "__streams.errors.partition", "__streams.errors.offset",
		"kolk.sender", "kolk.application", "kolk.node", "kolk.reason":
		return true
	}
	return false
}
