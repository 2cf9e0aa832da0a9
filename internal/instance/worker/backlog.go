package worker

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
)

// A worker processes nothing while it commits. So unless the user has set the interval, it commits
// less often in a backlog, and early if only a commit lets its sources continue.

const (
	// In a backlog, the sources of a worker share an allowance of records past their alignment
	// limits: one for so many bytes of Limits.Dirty, up to mostAhead. Each may open a window.
	bytesPerAhead = 64
	mostAhead     = 800_000
	// intervalsAhead is for how many intervals the allowance must last. A limit comes from the commits
	// of the slowest source, so it is up to two intervals old. The rest is for fast tasks.
	intervalsAhead = 4
)

// elapsed returns for how long the current interval has run: see untilCommit.
func (w *Worker) elapsed() time.Duration { return time.Since(w.intervalStart) - w.driver.Waited() }

func (w *Worker) workDone() workDone {
	return workDone{elapsed: w.elapsed(), records: w.records, dirty: w.countDirty(w.tasks...)}
}

// adaptInterval moves the next commit. The worker calls it in each round.
func (w *Worker) adaptInterval() {
	if !w.env.AdaptsCommits || w.state != processing {
		return
	}
	elapsed := w.elapsed()
	switch {
	case w.onlyAwaitsAlignment():
		w.commitNow = true
	case elapsed < w.interval.shortest: // no commit is due yet, so spare the scan of all tasks
	case elapsed >= w.interval.limit || !w.mayPostponeCommit():
		w.interval.shorten()
	case w.interval.isExtended() && w.extension.shouldEnd(w.workDone()):
		// Otherwise new rows would pile up in memory until the limit, and save no time.
		w.interval.shorten()
	case elapsed >= w.interval.length:
		// Measured from each extension, a slow growth would never add up to extensionBytes.
		if !w.interval.isExtended() {
			w.extension.begin(w.workDone())
		}
		w.interval.extend(elapsed)
		w.timer.Reset(w.untilCommit())
		w.commitDueAt.Store(0)
	}
}

// mayPostponeCommit reports whether the worker is busy with a backlog, and has no result that is
// expected soon. Callers, hand-overs and the dirty limit do not wait for the interval anyway.
func (w *Worker) mayPostponeCommit() bool {
	isWatched := slices.ContainsFunc(w.tasks, func(t *Task) bool { return len(t.watchers.keys) > 0 })
	if isWatched || w.isResting() {
		return false
	}
	if w.env.FeignsBacklog {
		return true
	}
	var behind []int // ids of sub-topologies
	now, isBusy := w.clock.uptime(), false
	for _, t := range w.tasks {
		if !t.recovery.lasts() { // it also lasts throughout a backlog
			continue
		}
		// A task whose leader is down waits for a fetch too, but has nothing to commit.
		isCatchingUp := t.lagStreak.isBacklog() && t.HasUncommitted() && t.needsNoCommit(now)
		isBusy = isBusy || isCatchingUp
		if !slices.Contains(behind, t.sub.ID) {
			behind = append(behind, t.sub.ID)
		}
	}
	// A task downstream of the backlog may keep up, but its records are old.
	isLive := func(t *Task) bool {
		feedsIt := func(sub int) bool { return w.env.Surveyor.Plan.IsUpstream(sub, t.sub.ID) }
		return t.HasUncommitted() && !t.recovery.lasts() && !slices.ContainsFunc(behind, feedsIt)
	}
	return isBusy && !slices.ContainsFunc(w.tasks, isLive)
}

// needsNoCommit reports whether the task has work now, or after a response of a leader. One that
// waits for alignment or for the frontier would only wait longer if commits were rarer.
func (t *Task) needsNoCommit(now int64) bool {
	wait := t.WaitsFor(now)
	return wait.Until <= now || wait.Reason == engine.Unfetched || wait.Reason == engine.Unconfirmed
}

// onlyAwaitsAlignment reports whether the worker would be idle until its next commit.
func (w *Worker) onlyAwaitsAlignment() bool {
	// A task that follows a slow one gets a few records with each survey. They are not worth a commit.
	if w.records < aheadRecords/2 {
		return false
	}
	now, awaits := w.clock.uptime(), false
	for _, t := range w.tasks {
		if t.needsNoCommit(now) {
			return false
		}
		awaits = awaits || t.HasUncommitted() && t.WaitsFor(now).Reason == engine.Alignment
	}
	return awaits
}

// planInterval follows a successful commit: see interval.committed.
func (w *Worker) planInterval(elapsed, cost time.Duration) {
	if !w.env.AdaptsCommits {
		return
	}
	if w.env.FeignsBacklog {
		cost = max(cost, longestInterval/workPerCommit)
	}
	w.interval.committed(elapsed, cost)
	w.shareAllowance()
}

// shareAllowance lets sources with a backlog run further ahead while commits are rarer.
func (w *Worker) shareAllowance() {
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
	now, survey := w.clock.uptime(), &w.lanes[wholeSurveys]
	for _, t := range w.tasks {
		if survey.err == nil && t.WaitsFor(now).Reason == engine.Alignment && t.isMoving(now) {
			survey.hurry(wholeSurveys) // the commit may have moved its limit
		}
		allowance := surveyor.aheadOf(t.sub, w.interval.shortest)
		if t.lagStreak.isBacklog() {
			allowance = max(allowance, min(share, intervalsAhead*surveyor.aheadOf(t.sub, w.interval.limit)))
		}
		t.Inputs().SetAheadRecords(allowance)
	}
}

// isMoving reports whether the task has fetched or committed within the last two long intervals.
func (t *Task) isMoving(now int64) bool { return now-t.activeAt < 2*longestInterval.Milliseconds() }

// expectsCommits reports whether a task with a backlog waits for the next commits of others. If
// surveys backed off between these, it would learn of each up to half a second late.
func (t *Task) expectsCommits(now int64) bool {
	if !t.worker.env.AdaptsCommits || !t.lagStreak.isBacklog() || !t.isMoving(now) {
		return false
	}
	reason := t.WaitsFor(now).Reason
	return reason == engine.Alignment || reason == engine.Frontier
}
