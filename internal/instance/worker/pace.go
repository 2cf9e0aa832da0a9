package worker

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/instance/fetcher"
)

// A fetch costs the worker and the broker time for each partition, however few records it has, and
// a report costs time for each task. So a worker with many tasks does both less often.
const (
	manyTasks      = 64
	gatherEach     = 100 * time.Microsecond // for each task
	restingReports = 5 * time.Second        // after this time at rest, and then this far apart
	freeEvery      = time.Second
)

// crowd returns the number of tasks that sets the pace.
func (w *Worker) crowd() int { return len(w.tasks) + w.env.MoreTasks }

// gather lets records gather before the next poll if this one had few, and has reached the ends.
// Call it before the tasks get them: a task with a queue waits for something.
func (w *Worker) gather(fs kgo.Fetches) {
	if w.crowd() < manyTasks || w.light.isSteady(time.Now()) { // then planSleep decides
		return
	}
	records, isBehind := 0, false
	fs.EachPartition(func(p kgo.FetchTopicPartition) {
		if n := len(p.Records); n > 0 {
			records, isBehind = records+n, isBehind || p.Records[n-1].Offset+1 < p.LastStableOffset
		}
	})
	if records > 0 && records < min(2*w.crowd(), fetcher.PollRecords) && !isBehind &&
		!slices.ContainsFunc(w.tasks, (*Task).hasQueued) {
		w.inputs.gatherUntil = time.Now().Add(min(time.Duration(w.crowd())*gatherEach, w.env.CommitEvery/4))
	}
}

// skipsReport reports whether a task is at rest, and its last report is recent enough.
func (w *Worker) skipsReport(t *Task, now time.Time) bool {
	return w.crowd() >= manyTasks && now.Sub(t.reportedAt) < restingReports && now.Sub(t.created) > restingReports &&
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
