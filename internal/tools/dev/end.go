package dev

import (
	"context"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// finish processes the last lines. With End, it then advances event time until no result waits.
func (s *session) finish(ctx context.Context) error {
	err := s.flush(ctx)
	if err != nil || !s.End {
		return err
	}
	defer s.instance.SetRound(ctx, nil) // with Serve, other producers may go on
	for round, isDone := progress.FirstRound(0), false; !isDone; {
		remains, err := s.runRound(ctx, round)
		if err != nil {
			return err
		}
		round, isDone, err = round.Next(remains)
		if err != nil {
			return err
		}
	}
	return nil
}

// runRound shows the results of a round, and returns what the tasks have left.
func (s *session) runRound(ctx context.Context, r progress.Round) (remains []progress.Remains, err error) {
	s.instance.SetRound(ctx, &r)
	err = s.await(ctx, func() (ok bool) {
		if s.hasCaughtUp(ctx) {
			remains, ok = s.instance.Remains(ctx)
		}
		return ok
	})
	if err != nil {
		return nil, err
	}
	return remains, s.show(ctx)
}
