package standby

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance/worker"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/stale"
	"github.com/kolkstreams/kolk/rebalance"
)

// gate lets queries read the stores between two rounds. Within a round they may have a part of a
// transaction.
type gate struct {
	turn chan struct{} // has an element while the stores or the fields below are used
	task *engine.Task  // nil unless the last round has finished
	asOf time.Time     // up to when it has brought all commits; zero if that is not known
}

// write runs a round.
func (g *gate) write(round func() (*engine.Task, time.Time, error)) (err error) {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	if g.task, g.asOf, err = round(); err != nil {
		g.task = nil
	}
	return err
}

// shut lets no further query begin.
func (g *gate) shut() {
	g.turn <- struct{}{}
	g.task = nil
	<-g.turn
}

func (g *gate) begin(ctx context.Context, slot int, q *state.Question,
	maxAge time.Duration) (a state.Answer, age time.Duration, err error) {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-time.After(warmWithin):
		return nil, 0, state.ErrRestoring
	case <-ctx.Done():
		return nil, 0, context.Cause(ctx)
	}
	switch age = since(g.asOf); {
	case g.task == nil, g.asOf.IsZero() && age > maxAge:
		return nil, 0, state.ErrRestoring
	case age > maxAge:
		return nil, 0, fmt.Errorf("%w: the standby may be %v behind, and the query allows %v", state.ErrRestoring,
			age.Round(time.Millisecond), maxAge)
	}
	at := g.task.Clocks().CommittedTime()
	a, _, err = state.Begin(g.task.Stores().All()[slot], q, at, math.MaxInt) // see mostPending
	return a, age, err
}

// Ask runs a query on a store of a standby, as its last round has left it. It returns
// state.ErrMoved if there is no such standby. It returns state.ErrRestoring if the stores may lack
// a commit that is older than maxAge, or cannot be read now.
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
	a, age, err := b.gate.begin(ctx, slot, q, maxAge)
	if err != nil {
		return err
	}
	stale.Note(ctx, age)
	if err = worker.Visit(a, q, visit); err != nil && !errors.Is(err, state.ErrQuestion) {
		return fmt.Errorf("%w: %s: %w", state.ErrRestoring, b.subject(), err) // it is damaged, or was closed
	}
	return err
}
