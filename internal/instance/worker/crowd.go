package worker

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/pace"
)

// A report costs time for each task. So a worker with many tasks reports less often.
const (
	restingReports = 5 * time.Second // after this time at rest, and then this far apart
	freeEvery      = time.Second
)

// skipsReport reports whether a task is at rest, and its last report is recent enough.
func (w *Worker) skipsReport(t *Task, now time.Time) bool {
	isCrowded := len(w.tasks)+w.env.MoreTasks >= pace.ManyTasks
	return isCrowded && now.Sub(t.reportedAt) < restingReports && now.Sub(t.created) > restingReports &&
		w.clock.uptime()-t.activeAt > restingReports.Milliseconds() && !t.HasUncommitted() && !t.hasQueued() &&
		!t.wait.isNew
}

// freeQueues goes by the clock, so that a busy task seldom has to grow its queues again.
func (w *Worker) freeQueues() {
	if now := w.clock.uptime(); now-w.inputs.freedAt >= freeEvery.Milliseconds() {
		w.inputs.freedAt = now
		for _, t := range w.tasks {
			t.Inputs().FreeQueues()
		}
	}
}

func (t *Task) hasQueued() bool {
	return slices.ContainsFunc(t.inputs, func(i int) bool { return t.Inputs().Buffered(i) > 0 })
}
