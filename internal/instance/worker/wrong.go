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
		if !isInherited && !t.hasNoted(n.Kind) {
			t.Drops().NoteWrong(n.Kind, time.Now().UnixMilli())
		}
	}
}

// reportBeforeCommit reports the tasks whose next report may come too late for their offsets. If
// the process died after the commit of a wrong result, no owner would ever fire the alert. In a
// pause, which includes a batch job, each commit may be the last one.
func (w *Worker) reportBeforeCommit() {
	isPaused := len(w.pausing.order.Pauses) > 0
	for _, t := range w.tasks {
		if t.HasUncommitted() && (isPaused || t.hasUnnotedWrongResult()) {
			w.reportTask(t)
		}
	}
}

// hasUnnotedWrongResult reports whether a record of the open transaction fires an alert that the
// offsets do not have yet.
func (t *Task) hasUnnotedWrongResult() bool {
	return t.Drops().HasUnexpected() && !t.hasNoted(notice.Dropped) ||
		t.hasNewDisorder() && !t.hasNoted(notice.OutOfOrder)
}

func (t *Task) hasNoted(kind notice.Kind) bool {
	return time.Since(time.UnixMilli(t.Drops().Wrong()[kind])) < wrongEvery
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
