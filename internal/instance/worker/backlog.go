package worker

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/instance/pace"
)

const (
	// In a backlog, the sources of a worker share an allowance of records past their alignment
	// limits: one for so many bytes of Limits.Dirty, up to mostAhead. Each may open a window.
	bytesPerAhead = 32
	mostAhead     = 800_000
	// intervalsAhead is for how many intervals the allowance must last. A limit comes from the commits
	// of the slowest source, so it is up to two intervals old. The rest is for fast tasks.
	intervalsAhead = 4
)

// shareAllowance lets sources with a backlog run further ahead while commits are rarer.
func (w *Worker) shareAllowance() {
	if !w.env.AdaptsCommits {
		return
	}
	surveyor, sources := w.env.Surveyor, int64(0)
	for _, t := range w.tasks {
		if surveyor.Plan.Waits(t.sub) {
			sources++
		}
	}
	if sources == 0 {
		return
	}
	share := min(w.env.Limits.Dirty/bytesPerAhead, mostAhead) / sources
	_, longest := w.pacer.Interval()
	now, survey := w.clock.uptime(), &w.lanes[wholeSurveys]
	for _, t := range w.tasks {
		if survey.err == nil && t.WaitsFor(now).Reason == engine.Alignment && t.isMoving(now) {
			survey.hurry(wholeSurveys) // the commit may have moved its limit
		}
		allowance := surveyor.aheadOf(t.sub, w.env.CommitEvery)
		if t.backlog.Lasts() {
			allowance = max(allowance, min(share, intervalsAhead*surveyor.aheadOf(t.sub, longest)))
		}
		t.Inputs().SetAheadRecords(allowance)
	}
}

// isMoving reports whether the task has fetched or committed within the last two long intervals.
func (t *Task) isMoving(now int64) bool {
	return now-t.activeAt < 2*pace.LongestInterval.Milliseconds()
}

// expectsCommits reports whether a task with a backlog waits for the next commits of others. If
// surveys backed off between these, it would learn of each up to half a second late.
func (t *Task) expectsCommits(now int64) bool {
	if !t.worker.env.AdaptsCommits || !t.backlog.Lasts() || !t.isMoving(now) {
		return false
	}
	reason := t.WaitsFor(now).Reason
	return reason == engine.Alignment || reason == engine.Frontier
}
