package worker

import (
	"cmp"
	"context"

	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// round returns the round of the end of the input that the task is in, or nil.
func (t *Task) round() *progress.Round {
	p := &t.Worker().pausing
	return cmp.Or(p.ownRound, p.order.RoundOf(t.sub.ID))
}

// isInRound reports whether the tasks are in such a round.
func (w *Worker) isInRound() bool { return w.pausing.ownRound != nil || w.pausing.order.Round() != nil }

// isAdvancing reports whether timers of the wall clock must rest, also between two rounds.
func (w *Worker) isAdvancing() bool {
	return w.pausing.ownRound != nil || w.pausing.order.IsAdvancing()
}

// SetRound begins a round without a pause, for a worker that has all tasks of its application. The
// round is over when CatchUp succeeds. Nil means that more input may come.
func (w *Worker) SetRound(ctx context.Context, r *progress.Round) {
	w.do(ctx, func() {
		w.pausing.ownRound = r
		w.clock.read()
		w.haltTasks()
	})
}

// Remains returns what the tasks have left after such a round. ok is false unless all are at rest.
func (w *Worker) Remains(ctx context.Context) (all []progress.Remains, ok bool) {
	result := make(chan []progress.Remains, 1)
	w.do(ctx, func() {
		if w.state != processing || !w.isIdle() || w.hasWork() {
			return
		}
		var found []progress.Remains
		for _, t := range w.tasks {
			r, err := t.Remains()
			if err != nil {
				w.failed(t, err)
				return
			}
			found = append(found, r)
		}
		result <- found
	})
	select {
	case all, ok = <-result:
	default:
	}
	return all, ok
}
