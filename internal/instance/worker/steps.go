package worker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/notice"
)

const (
	// patience is how long a commit or a query waits for the end of what is due. Earlier versions
	// cannot go on from a commit between two steps, so short work is not divided.
	patience = time.Second
	// longestBlock is how long a call may block at-least-once, and how long calls may hold up a
	// commit. It ends before the function counts as hung.
	longestBlock = 50 * time.Second
	// fullEvery is after how many items of a step the worker looks at its memory.
	fullEvery = 16
)

// yield implements engine.Env.Yield. The first step ends when a commit has waited for patience, or
// when uncommitted changes fill their share of the memory. Later steps end at each commit.
func (w *Worker) yield(items int, isResumed bool) bool {
	if w.countRecord() || items%fullEvery == 0 && w.isFull(w.tasks...) {
		w.commitNow = true
		return true
	}
	if !w.interrupt.Load() && !w.gate.asked.Load() && w.commitDueAt.Load() == 0 {
		return false
	}
	now := w.clock.uptime()
	if w.waitingSince == 0 { // a commit may have become due during a slow item
		began := w.clock.busy.Load()
		if open := w.driver.OpenSince(); !open.IsZero() {
			began = min(began, now-time.Since(open).Milliseconds())
		}
		w.waitingSince = max(cmp.Or(w.commitDueAt.Load(), now), began)
	}
	return isResumed || now-w.waitingSince >= min(patience, w.env.TransactionTimeout/8).Milliseconds()
}

// mayBlock implements engine.Env.MayBlock. Calls get half of the time between when a commit is due
// and when its transaction times out.
func (w *Worker) mayBlock() time.Duration {
	timeout := w.env.TransactionTimeout
	every, _ := w.pacer.Interval()
	if w.env.Guarantee == exactlyonce.AtLeastOnce {
		busy := time.Duration(w.clock.uptime()-w.clock.busy.Load()) * time.Millisecond
		return longestBlock - max(0, busy-every)
	}
	if open := w.driver.OpenSince(); !open.IsZero() {
		return time.Until(open.Add(every + (timeout-every)/2))
	}
	return (timeout - every) / 2
}

// countRecord counts a record or an item of a step, and reports whether the transaction has enough.
func (w *Worker) countRecord() bool {
	w.records++
	return w.maxRecords > 0 && w.records >= w.maxRecords
}

// halfTime returns when half of the time until the deadline of ctx is over.
func halfTime(ctx context.Context) time.Time {
	deadline, _ := ctx.Deadline()
	return time.Now().Add(time.Until(deadline) / 2)
}

// finishSteps lets tasks that are between two steps go on until a time, before they are handed
// over. The next owner may be an earlier version. In a rebalance, tasks have 15 s for that. At a
// stop, they have half of the CloseTimeout that remains after the drain.
func (w *Worker) finishSteps(ctx context.Context, tasks []*Task, until time.Time) {
	for _, t := range tasks {
		for w.state == processing && slices.Contains(w.tasks, t) && t.Clocks().Unfinished() && !t.waitsForSerde() &&
			!w.isFrozen() && time.Now().Before(until) {
			w.interrupt.Store(false)
			if did, err := t.Process(w.clock.uptime()); err != nil {
				w.failed(t, err)
			} else if w.commitDue() {
				w.commitWithin(ctx)
			} else if !did { // it waits for a kept call
				break
			}
			w.gate.serve()
			w.wake() // for what was posted meanwhile
		}
	}
}

// reportSlowTimer sets a notice if transactions time out outside of a record, and reports whether
// they do.
func (w *Worker) reportSlowTimer() bool {
	if !w.slow.isTimer {
		return false
	}
	w.env.Observer.Notice(notice.Notice{Kind: notice.SlowTimer, Task: w.slow.task.String(), Subject: w.subject(),
		Problem: fmt.Sprintf("a timer of task %s, or a function for one result, takes so long that the transaction times out",
			w.slow.task),
		Remedy: fmt.Sprintf("do less in one call, or raise Config.TransactionTimeout above %v; nothing is lost",
			w.env.TransactionTimeout)})
	return true
}
