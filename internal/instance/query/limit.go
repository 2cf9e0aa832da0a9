package query

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/token"
)

// How many may wait in an instance at a time.
const (
	mostWaiters  = 4096
	mostWatchers = 4096
	mostPolls    = 16384 // of other instances, for each of the two
)

// limit refuses at once what exceeds it.
type limit struct {
	most int32
	what string
	now  atomic.Int32
}

func (l *limit) take() (end func(), err error) {
	if end = func() { l.now.Add(-1) }; l.now.Add(1) > l.most {
		end()
		return nil, fmt.Errorf("%w: it has %d %s already; try again later, or add instances", state.ErrBusy, l.most, l.what)
	}
	return end, nil
}

// limitOf returns the limit of an HTTP request. Those that wait must not lock others out.
func (s *Service) limitOf(ctx context.Context, op state.Op) *limit {
	switch {
	case op.Awaits():
		return &s.awaits
	case op == state.OpChange:
		return &s.polls
	case token.Of(ctx) != nil:
		return &s.lateRanges
	}
	return &s.ranges
}

// mostFetching bounds the memory for responses about one key or prefix. Further queries queue.
const mostFetching = 256

// admit applies the limits to a query of another instance. Handlers read the windows or elements of
// one key as often as single rows, so those queries do not share the limit of scans.
func (s *Service) admit(ctx context.Context, q *state.Question) (end func(), err error) {
	isPrefix := q.Op == state.OpRange && len(q.From) > 0 && bytes.Equal(q.To, element.After(q.From))
	isOfOneKey := q.Op == state.OpFetch || q.Op == state.OpPeriod && len(q.Key) > 0
	if !isPrefix && !isOfOneKey {
		return s.limitOf(ctx, q.Op).take()
	}
	leave, err := s.fetches.take()
	if err != nil {
		return nil, err
	}
	select {
	case s.fetching <- struct{}{}:
		return func() {
			<-s.fetching
			leave()
		}, nil
	case <-ctx.Done():
		leave()
		return nil, context.Cause(ctx)
	}
}

// BeginWatch implements state.Watchable.
func (v view) BeginWatch() (state.View, func(), error) {
	end, err := v.s.watchers.take()
	return v, end, err
}
