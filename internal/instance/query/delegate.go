package query

import (
	"context"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/token"
)

// In a rolling deploy, only one version of the topology has tasks, and records take its route. So
// an instance without tasks delegates a token to the owner of the store.
//
// The query is an OpAwait with the token in Since. The response has an empty entry, and then the
// marks of arrive.

var errOtherVersion = fmt.Errorf("%w: another version of the application has the tasks", state.ErrMoved)

// wait waits until the records of a token have reached a partition of the store, and returns the
// marks of their last hops.
func (f *follower) wait(ctx context.Context, w *token.Wait, partition int32) (passed []state.Mark, err error) {
	if f.in.HasTasks() {
		passed, err = f.followHere(ctx, w, partition)
		// If the tasks have left meanwhile, a version with another route may have responded.
		if err != nil || f.in.HasTasks() {
			return passed, err
		}
		w.Followed.Delete(f.at)
	}
	isDelegated := false
	err = f.retry(ctx, "the owner of the store", func(ctx context.Context) (err error) {
		passed, isDelegated, err = f.delegate(ctx, w.Marks, partition)
		return err
	})
	if err != nil || isDelegated {
		return passed, err
	}
	return f.followHere(ctx, w, partition)
}

// followHere is wait along the route of this instance's topology.
func (f *follower) followHere(ctx context.Context, w *token.Wait, partition int32) (_ []state.Mark, err error) {
	found, ok := w.Followed.Load(f.at)
	if !ok {
		found, err = f.follow(ctx, w.Marks)
		if err != nil {
			return nil, err
		}
		w.Followed.Store(f.at, found)
	}
	return f.arrive(ctx, found.([]arrival), partition)
}

// delegate lets the owner of a partition wait. If isDone is false, the caller must wait itself.
func (f *follower) delegate(ctx context.Context, marks []state.Mark, partition int32) (
	passed []state.Mark, isDone bool, err error) {
	owner, err := f.Owner(partition)
	if err != nil {
		return nil, false, err
	}
	if !owner.IsHere {
		q := &state.Question{Op: state.OpAwait, Since: marks}
		err = f.s.askThere(ctx, f.in.Process(), owner, f.at, partition, q, func(e state.Found) bool {
			passed = append(passed, state.MarksOf([]state.Found{e})...)
			return true
		})
	}
	switch {
	case errors.Is(err, state.ErrToken) && f.check(ctx, marks) == nil: // only this version has the input
		return nil, false, errOtherVersion
	case err != nil:
		return nil, false, err
	case len(passed) > 0:
		return passed[1:], true, nil
	case len(f.route().Hops) > 1 && f.in.GroupReadsOtherRepartitions(): // the route may lack a hop
		return nil, false, errOtherVersion
	}
	return nil, false, nil
}

// answerDelegated is the other side of delegate.
func (f *follower) answerDelegated(ctx context.Context, marks []state.Mark, partition int32,
	visit func(state.Found) bool) error {
	ctx, cancel := context.WithTimeout(ctx, getWithin)
	defer cancel()
	if !f.in.HasTasks() {
		return state.ErrMoved
	}
	passed, err := f.followHere(ctx, &token.Wait{Marks: marks}, partition)
	if !f.in.HasTasks() || f.Err() != nil {
		return state.ErrMoved
	}
	if err != nil {
		return err
	}
	for _, m := range append([]state.Mark{{}}, passed...) {
		if !visit(m.Entry()) {
			break
		}
	}
	return nil
}

func (f *follower) route() *progress.Route { return f.s.routeTo(f.at, f.in) }

func (s *Service) routeTo(at *place, in Instance) *progress.Route {
	at.routing.Do(func() { at.route = progress.NewRoute(in.Graph(), s.cfg.Application, at.decl.Name) })
	return at.route
}

// check returns an error unless this instance's topology can wait for some marks.
func (f *follower) check(ctx context.Context, marks []state.Mark) error {
	for _, m := range marks {
		_, err := f.route().Entry(m.Topic)
		if err != nil {
			return err
		}
		err = f.retry(ctx, "the end of "+m.Topic, func(ctx context.Context) error { return f.in.CheckMark(ctx, m) })
		if err != nil {
			return err
		}
	}
	return nil
}
