package local

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// With Config.Overlaps, a task goes on while its calls are under way. They all end before a survey,
// so no watermark passes a result.

// taken names a record of a task.
type taken struct {
	input  int
	offset int64
}

func makesCalls(n *graph.Node) bool { return n.Holds == graph.UntilAnswer }

func (r *Replay) overlapCalls() {
	r.callEnded = make(chan struct{}, 1)
	r.Env.Wake = func() {
		select {
		case r.callEnded <- struct{}{}:
		default:
		}
	}
}

// noteTaken keeps the origin of a record for its result. The partition has gone on by then.
func (t *running) noteTaken(rec *engine.Rec) func(error) {
	t.taken[taken{rec.Input, rec.Offset}] = t.origin()
	return nil
}

// runOne lets a task take one record or step. It waits for the calls that are in the way.
func (r *Replay) runOne(t *running) error {
	for {
		if n, err := t.Run(1); n > 0 || err != nil || t.taken == nil || t.Wait(t.Env().Wall()).Reason != engine.Calls {
			return err
		}
		if err := r.awaitCall(); err != nil {
			return err
		}
	}
}

// patience is how long no call may end while a service has an outage. An application waits for
// ever.
const patience = 30 * time.Second

func (r *Replay) awaitCall() (err error) {
	for err == nil {
		select {
		case <-r.callEnded:
			return nil
		case <-r.Env.Context.Done():
			return context.Cause(r.Env.Context)
		case <-time.After(patience):
		}
		for _, t := range r.tasks {
			t.Calls().Troubles(func(n *graph.Node, problem, _ string) {
				err = fmt.Errorf("no call of %q has ended for %v: %s; check its service, and try again",
					n.Label(), patience, problem)
			})
		}
	}
	return err
}

// awaitResults reports whether results of calls are yet to be sent. It then wakes the tasks
// that have one, or waits until a call ends.
func (r *Replay) awaitResults() (hasCalls bool, err error) {
	for _, t := range r.tasks {
		if t.taken == nil {
			continue
		}
		agenda, err := engine.Inspect(t.Task.Task, clocks.View.Agenda)
		if err != nil {
			return false, err
		}
		if !slices.ContainsFunc(agenda, func(p clocks.Pending) bool {
			return p.Kind == clocks.CallResults && p.Due != engine.Never
		}) {
			clear(t.taken)
		} else if hasCalls = true; t.Wait(t.Env().Wall()).Reason == engine.DueFirst {
			r.wake(t)
		}
	}
	if hasCalls && len(r.ready) == 0 {
		err = r.awaitCall()
	}
	return hasCalls, err
}
