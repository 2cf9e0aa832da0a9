package worker

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
)

// A rollback calls Init again, which may need a serde whose server is away. The task then has no
// operators, and can be part of no commit. So the worker sets it aside until a rollback succeeds.

// rollBack takes a task back to its last commit. It returns the errors that end the instance, and
// leaves the others to suspendFailed.
func (w *Worker) rollBack(t *Task) error {
	w.clock.work()
	w.calls.task.Store(t)
	w.calls.rollingBack.Store(true)
	err := t.rollback()
	w.calls.rollingBack.Store(false)
	w.calls.task.Store(nil)
	if t.initErr = nil; !isBroken(err) && (current.IsOutage(err) || t.isAbandoned()) {
		t.initErr, err = err, nil
	}
	return err
}

// suspendFailed sets the tasks aside whose rollback has failed.
func (w *Worker) suspendFailed() {
	for _, t := range w.tasks {
		if t.initErr != nil {
			w.remove(t)
			t.refuseAnswers()
			w.retryLater(t)
		}
	}
}

func (w *Worker) retryLater(t *Task) {
	if t.isAbandoned() {
		return
	}
	w.beginSerdeWait(t, t.initErr)
	time.AfterFunc(t.retryAfter, func() { w.post(func() { w.retry(t) }) })
}

func (w *Worker) retry(t *Task) {
	if t.isReleased || w.state == ended {
		return
	}
	switch err := w.rollBack(t); {
	case t.isDamaged():
		w.start(t) // for dropDamaged
		w.dropDamaged()
	case err != nil:
		w.failed(t, err)
	case t.initErr != nil:
		w.retryLater(t)
	default:
		w.start(t)
	}
}
