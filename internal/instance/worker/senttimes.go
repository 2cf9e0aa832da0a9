package worker

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
)

// sentTimes adds input.SentTimeHeader to the records of the topics that need it.
type sentTimes struct {
	topics  []string
	headers []engine.Header
	value   []byte
}

func newSentTimes(env *Env) (s sentTimes) {
	for _, in := range env.Graph.Inputs() {
		if in.TakesSentTimes && env.Cluster.Topics.HasAppendTime(in.Name) {
			s.topics = append(s.topics, in.Name)
		}
	}
	return s
}

// add returns the headers of a record. They are valid until the next call.
func (s *sentTimes) add(topic string, at int64, headers []engine.Header) []engine.Header {
	if at == state.NoTime || !slices.Contains(s.topics, topic) {
		return headers
	}
	s.value = input.AppendSentTime(s.value[:0], at, topic)
	s.headers = append(append(s.headers[:0], headers...), engine.Header{Key: input.SentTimeHeader, Value: s.value})
	return s.headers
}
