package worker

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
)

// binding says which worker has a task. It changes only while neither the former worker nor the
// next one runs a look or another function of its mailbox. So a request that finds the task still
// bound to its worker can use the task until it returns.
type binding struct {
	env     *Env // of all workers
	current atomic.Pointer[Worker]
}

// bind is for a new task.
func (b *binding) bind(w *Worker) {
	b.env = w.env
	b.current.Store(w)
}

// Worker returns the worker that has the task now.
func (t *Task) Worker() *Worker { return t.worker.current.Load() }

func (t *Task) wake() { t.Worker().wake() }

// look is gate.look. It follows a task that moves while f waits.
func (t *Task) look(ctx context.Context, f func()) error {
	for {
		w, hasMoved := t.Worker(), false
		err := w.gate.look(ctx, func() { hasMoved = !t.callIfOn(w, f) })
		if !hasMoved {
			return err
		}
	}
}

// soon is gate.soon. It follows a task that moves while f waits.
func (t *Task) soon(f func()) {
	w := t.Worker()
	w.gate.soon(func() {
		wasCalled := t.callIfOn(w, f)
		if !wasCalled {
			go t.soon(f) // two gates that locked each other could deadlock
		}
	})
}

// do is mailbox.do without a time limit. It follows a task that moves while f waits.
func (t *Task) do(f func()) {
	for {
		w, hasMoved := t.Worker(), false
		w.do(context.Background(), func() { hasMoved = !t.callIfOn(w, f) })
		if !hasMoved {
			return
		}
	}
}

func (t *Task) callIfOn(w *Worker, f func()) (wasCalled bool) {
	if t.Worker() != w {
		return false
	}
	f()
	return true
}

// followWorker sets the functions that call the task's current worker. Operators may keep them.
func (t *Task) followWorker(e *engine.Env) {
	e.Wake = t.wake
	e.Wall = func() int64 { return t.Worker().clock.wall() }
	if t.Worker().env.Graph.IsOrdered {
		e.CheckWall = func(at int64) { t.Worker().checkWall(at) }
	}
	e.Yield = func(items int, isResumed bool) bool { return t.Worker().yield(items, isResumed) }
	e.MayBlock = func() time.Duration { return t.Worker().mayBlock() }
	e.CheckGrowth = func(topic string) error { return t.Worker().checkGrowthOf(topic) }
}

// uptimeStart returns the time from which all workers count their uptime. A task keeps uptimes,
// such as since when an input is idle, and takes them along when it moves.
func (env *Env) uptimeStart() time.Time {
	env.started.CompareAndSwap(nil, new(time.Now()))
	return *env.started.Load()
}
