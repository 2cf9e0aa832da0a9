package worker

import (
	"maps"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

// An instance may end before Prometheus scrapes it again, and takes its notices with it. So a task
// commits when it last had a notice that shows wrong results, and its next owner repeats that.

// wrongEvery is how often a task renews that time while the notice lasts.
const wrongEvery = time.Minute

// reportTask updates Health for a task.
func (w *Worker) reportTask(t *Task) {
	for _, n := range w.env.Observer.Task(t.report()) {
		// If an inherited notice were passed on, it would never end for a task that often moves.
		isInherited := n.Subject == report.FormerNotice(t.id(), n.Kind, 0).Subject
		isNoted := time.Since(time.UnixMilli(t.Drops().Wrong()[n.Kind])) < wrongEvery
		if !isInherited && !isNoted {
			t.Drops().NoteWrong(n.Kind, time.Now().UnixMilli())
		}
	}
}

// reportInPause is called before a commit. In a pause, which includes a batch job, that may be the
// last one of a task, and the next report would come too late for the offsets.
func (w *Worker) reportInPause() {
	if len(w.pausing.order.Pauses) == 0 {
		return
	}
	for _, t := range w.tasks {
		if t.HasUncommitted() {
			w.reportTask(t)
		}
	}
}

// inheritedNotices returns the notices for the wrong results that former owners have seen lately.
func (t *Task) inheritedNotices() (all []notice.Notice) {
	for _, kind := range slices.Sorted(maps.Keys(t.formerWrong)) {
		if at := t.formerWrong[kind]; time.Since(time.UnixMilli(at)) < notice.Life {
			all = append(all, report.FormerNotice(t.id(), kind, at))
		}
	}
	return all
}
