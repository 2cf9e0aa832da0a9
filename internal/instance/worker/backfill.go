package worker

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// predatesBackfill reports whether a backfill may have replaced the rows and clocks that the task
// has restored.
func (t *Task) predatesBackfill(o *pause.Order) bool { return t.backfills < len(o.Backfills) }

// reopenBackfilled is called before the tasks learn of an order. They must not commit, since that
// would write the old clocks over the new ones.
func (w *Worker) reopenBackfilled(o *pause.Order) {
	isStale := func(t *Task) bool { return t.predatesBackfill(o) }
	if slices.ContainsFunc(w.tasks, isStale) && w.hasWork() { // the pause has ended before it held
		w.abort()
	}
	for _, t := range slices.Clone(w.tasks) {
		if isStale(t) {
			w.reopenAfterBackfill(t)
		}
	}
}

func (w *Worker) reopenAfterBackfill(t *Task) {
	w.callHooks(func() { w.env.Host.Reopen(t) }) // first, so that the stores stay open
	w.detach(t)
}
