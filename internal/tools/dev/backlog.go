package dev

import (
	"context"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// A backlog is an input that was written before the application started. So event time decides the
// order of its records, as in "run --until-end".

// writeBacklog reads ahead, and writes the lines up to the first bad one if they are to be a
// backlog.
func (s *session) writeBacklog(ctx context.Context) error {
	// With From, the application would skip lines that are there at its start.
	hasFrom := slices.ContainsFunc(s.sources, func(in *graph.Input) bool { return in.Start != graph.Start{} })
	if !s.graph.IsOrdered || s.IsTyped || hasFrom || !s.End && !s.sortsAnInput() {
		return nil
	}
	if err := s.lines.readAhead(ctx, s.End); err != nil {
		return err
	}
	s.hasBacklog = s.End || s.hasOlderLine()
	if !s.hasBacklog {
		return nil
	}
	s.lastTime = time.Now() // or the order of lines without a time would depend on the speed of writing
	for _, l := range s.lines.takeAhead() {
		r, err := s.recordOf(ctx, l)
		if err != nil {
			s.lines.endWith(err)
			break
		}
		s.batch = append(s.batch, r)
		if len(s.batch) < maxBatch {
			continue
		}
		if _, err := s.send(ctx); err != nil {
			return err
		}
	}
	_, err := s.send(ctx)
	return err
}

// partitions returns the number of partitions of an input; 0 if it is not known yet.
func (s *session) partitions(topic string) int32 {
	if s.instance != nil {
		return s.instance.Partitions(topic)
	}
	if s.counts[topic] == 0 { // the broker answers on its own goroutine, which is slow for each line
		s.counts[topic] = int32(len(s.broker.PartitionInfos(topic)))
	}
	return s.counts[topic]
}
