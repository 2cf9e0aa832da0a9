package dev

import (
	"context"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// backlog is an input that was written before the application started. So Ordered decides the order
// of its records, as in "run --until-end".
type backlog struct {
	badLine error // of the line at which the input ended early
}

// readsBacklog reports whether all lines are written before the application starts.
func (s *session) readsBacklog() bool {
	// With From, the application would skip lines that are there at its start.
	hasFrom := slices.ContainsFunc(s.graph.Inputs(), func(in *graph.Input) bool { return in.Start != graph.Start{} })
	return s.graph.IsOrdered && s.End && !s.IsTyped && !hasFrom
}

// writeBacklog writes the lines up to the first bad one.
func (s *session) writeBacklog(ctx context.Context) error {
	s.backlog = new(backlog)
	s.lastTime = time.Now() // or the order of lines without a time would depend on the speed of writing
	lines := readLines(ctx, s.Input)
	for hasMore := true; hasMore; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case l, ok := <-lines:
			if ok {
				s.backlog.badLine = s.addToBacklog(ctx, l)
			}
			hasMore = ok && s.backlog.badLine == nil
		}
		if hasMore && len(s.batch) < maxBatch {
			continue
		}
		_, err := s.send(ctx)
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *session) addToBacklog(ctx context.Context, l line) error {
	r, err := s.recordOf(ctx, l)
	if err == nil {
		s.batch = append(s.batch, r)
	}
	return err
}

// remainingLines returns the lines yet to be taken. Of a backlog, that is at most a bad one.
func (s *session) remainingLines(ctx context.Context) <-chan line {
	if s.backlog == nil {
		return readLines(ctx, s.Input)
	}
	lines := make(chan line, 1)
	if s.backlog.badLine != nil {
		lines <- line{err: s.backlog.badLine}
	}
	close(lines)
	return lines
}

// partitions returns the number of partitions of an input; 0 if it is not known yet.
func (s *session) partitions(topic string) int32 {
	if s.backlog != nil {
		return int32(len(s.broker.PartitionInfos(topic)))
	}
	return s.instance.Partitions(topic)
}
