package standby

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/worker"
	"github.com/kolkstreams/kolk/rebalance"
)

// gate lets queries read the stores between two rounds. Within a round they may have a part of a
// transaction.
type gate struct {
	turn chan struct{} // has an element while the stores or the fields below are used
	task *engine.Task  // nil unless the last round has finished
	asOf time.Time     // when it began
}

// write runs a round.
func (g *gate) write(asOf time.Time, round func() (*engine.Task, error)) (err error) {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	if g.task, err = round(); err != nil {
		g.task = nil
	}
	g.asOf = asOf
	return err
}

// shut lets no further query begin.
func (g *gate) shut() {
	g.turn <- struct{}{}
	g.task = nil
	<-g.turn
}

func (g *gate) begin(ctx context.Context, slot int, q *state.Question, maxAge time.Duration) (state.Answer, error) {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-time.After(warmWithin):
		return nil, state.ErrRestoring
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if g.task == nil || time.Since(g.asOf) > maxAge {
		return nil, state.ErrRestoring
	}
	a, _, err := state.Begin(g.task.Stores()[slot], q, g.task.CommittedTime(), math.MaxInt) // see mostPending
	return a, err
}

// Ask runs a query on a store of a standby, as its last round has left it. It returns
// state.ErrMoved if there is no such standby. It returns state.ErrRestoring if that round began
// more than maxAge ago, or if the stores cannot be read now.
func (s *Set) Ask(ctx context.Context, id rebalance.TaskID, slot int, q *state.Question, maxAge time.Duration,
	visit func(state.Found) bool) error {
	s.mu.Lock()
	b := s.kept[id]
	hasRound := b != nil && !b.CurrentAt.IsZero()
	s.mu.Unlock()
	if b == nil {
		return state.ErrMoved
	}
	if !hasRound {
		return state.ErrRestoring
	}
	a, err := b.gate.begin(ctx, slot, q, maxAge)
	if err != nil {
		return err
	}
	if err = worker.Visit(a, q, visit); err != nil && !errors.Is(err, state.ErrQuestion) {
		return fmt.Errorf("%w: %s: %w", state.ErrRestoring, b.subject(), err) // it is damaged, or was closed
	}
	return err
}
