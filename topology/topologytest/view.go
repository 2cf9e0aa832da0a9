package topologytest

import (
	"context"
	"fmt"
	"math"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/token"
)

// view gives readers the open stores of a declaration. It implements state.View.
type view struct {
	d       *Driver
	decl    *state.Decl
	isWatch bool
}

func (v view) Err() error {
	defer v.enter()()
	return v.ended()
}

func (v view) ended() error {
	if v.isWatch && v.d.isClosed {
		return errEnded
	}
	return nil
}

func (v view) App() string { return Application }

func (v view) Topic() string {
	defer v.enter()()
	if v.d.openGlobal(v.decl.Name) != nil {
		return v.decl.Source
	}
	return graph.Changelog(Application, v.decl)
}

func (v view) Partitions(topic string) int32 {
	defer v.enter()()
	return v.d.partitions(topic)
}

// Producers implements state.View. The driver writes its inputs as they are declared.
func (v view) Producers(context.Context, string, bool) (uint8, bool) { return uint8(graph.Java), true }

func (v view) Tasks() (n int32) {
	defer v.enter()()
	if v.d.openGlobal(v.decl.Name) != nil {
		return 1
	}
	for _, t := range v.d.tasks {
		if t.Stores().Named(v.decl.Name) != nil {
			n++
		}
	}
	return n
}

func (v view) Ask(ctx context.Context, partition int32, q *state.Question, visit func(state.Found) bool) error {
	if q.Op == state.OpChange {
		return state.AwaitInAll(ctx, partition, *q, v.awaitChange)
	}
	a, err := v.begin(ctx, partition, q)
	if err != nil {
		return err
	}
	defer a.Release()
	if !v.isWatch {
		return a.Visit(visit)
	}
	if err = a.Visit(visit); err != nil { // the test may have restarted the task since
		return fmt.Errorf("%w: %w", state.ErrMoved, err)
	}
	return nil
}

func (v view) begin(ctx context.Context, partition int32, q *state.Question) (a state.Answer, err error) {
	defer v.enter()()
	v.d.release()
	if err = v.ended(); err == nil && token.Of(ctx) != nil && !q.HasWaited {
		err = v.d.await(token.Of(ctx), v.decl.Name)
	}
	if err != nil {
		return nil, err
	}
	if g := v.d.openGlobal(v.decl.Name); g != nil {
		return g.Ask(q)
	}
	for _, t := range v.d.tasks {
		if s := t.Stores().Named(v.decl.Name); s != nil && t.Partition == partition {
			a, _, err = state.Begin(s, q, t.Clocks().CommittedTime(), math.MaxInt)
			return a, err
		}
	}
	return nil, state.Lasting{Err: state.ErrMoved}
}

func (v view) Owner(int32) (state.Owner, error) {
	return state.Owner{Process: Application + "-test", IsHere: true}, nil
}
