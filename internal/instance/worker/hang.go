package worker

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/notice"
)

// calls says which functions of the application a worker waits for. Any goroutine may read it.
type calls struct {
	task        atomic.Pointer[Task] // whose operators run; nil if none do
	rollingBack atomic.Bool          // Close and Init run, although the driver counts as waiting
	inits       sync.Map             // by *Task that is being opened: the time.Time at which Init was called
}

// firstInit is how long the Init of a task that is being opened may take before it counts as busy.
// It may read all of the stores, and no other task waits for it.
const firstInit = 15 * time.Minute

// busyFor returns for how long the worker has waited for a function: see Hang.
func (w *Worker) busyFor() (since time.Duration, hasEnded bool) {
	since, _ = w.Hang()
	return since, w.hasEnded()
}

func (w *Worker) hasEnded() bool {
	select {
	case <-w.done:
		return true
	default:
		return false
	}
}

// Hang returns for how long a commit has been due that the worker has not begun, and what the
// worker is doing. The worker looks after each record, so a long time means that a function does
// not return. Waiting for brokers does not count. Any goroutine may call Hang.
func (w *Worker) Hang() (since time.Duration, where string) {
	isRollback := w.calls.rollingBack.Load()
	if began := w.clock.busy.Load(); began != 0 && !w.hasEnded() && (isRollback || !w.driver.IsWaiting()) {
		since = max(0, time.Duration(w.clock.uptime()-began)*time.Millisecond-w.env.CommitEvery)
	}
	switch t := w.calls.task.Load(); {
	case t == nil:
		where = w.subject() + ", in a hook or at the disk"
	case isRollback:
		where = fmt.Sprintf("task %s, in Close or Init", t.id())
	default:
		where = fmt.Sprintf("task %s, %s", t.id(), t.Current().Doing())
	}
	for t, began := range w.calls.inits.Range {
		if d := time.Since(began.(time.Time)); d >= max(since, firstInit) {
			since, where = d, fmt.Sprintf("task %s, in Init", t.(*Task).id())
		}
	}
	return since, where
}

// watchInit calls begin, which calls the Init of processors, so that Health and Hang know of it.
func (o *opener) watchInit(begin func() error) error {
	o.Worker().calls.inits.Store(o.Task, time.Now())
	defer o.Worker().calls.inits.Delete(o.Task)
	reported := make(chan struct{})
	late := time.AfterFunc(time.Minute, func() {
		defer close(reported)
		o.env.Observer.Notice(notice.Notice{Kind: notice.SlowInit, Task: o.id(), Subject: o.subject(),
			Problem: "the Init of a processor has not returned for more than a minute",
			Remedy:  "give its calls a timeout; the task runs when Init has returned"})
	})
	defer func() {
		if !late.Stop() {
			<-reported // before open ends the notice
		}
	}()
	return begin()
}

// isAbandoned reports whether the instance has stopped waiting for the task, and has ended its
// context. Functions fail for that reason alone, and another owner processes their records.
func (t *Task) isAbandoned() bool { return t.isLost.Load() && t.ctx.Err() != nil }
