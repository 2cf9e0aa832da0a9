package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Holds read stores, so a report needs the task's recovery from panics, and its pin of the global
// tables. After an error, the task must be rolled back or closed. The reports differ in what they
// return for a task that has failed or has not begun.

// guarded runs something outside of a record that may read stores.
func (t *Task) guarded(f func()) (err error) {
	defer t.recoverError("process", &err)
	t.globals.Pin()
	f()
	return nil
}

// Inspect returns a report of a task's clocks, such as that of clocks.View.Agenda.
func Inspect[R any](t *Task, report func(clocks.View) R) (r R, err error) {
	err = t.guarded(func() { r = report(t.clocks.View()) })
	return r, err
}

// AwaitingTime returns the part of clocks.View.Agenda that waits for a later event time. It is
// empty between two steps: only then may an operator have to search its store again for each
// answer.
func (t *Task) AwaitingTime() ([]clocks.Pending, error) {
	if t.failed != nil || !t.hasBegun || t.clocks.Unfinished() {
		return nil, nil
	}
	all, err := Inspect(t, clocks.View.Agenda)
	return slices.DeleteFunc(all, func(p clocks.Pending) bool {
		return p.Due == Never || p.Kind == clocks.CallResults || p.Kind.IsOnWall()
	}), err
}

// StoreClocks returns clocks.View.StoreClocks, or the error of a task that has failed.
func (t *Task) StoreClocks(compared *graph.Graph) (map[string]clocks.StoreClock, error) {
	if t.failed != nil {
		return nil, t.failed
	}
	return Inspect(t, func(v clocks.View) map[string]clocks.StoreClock { return v.StoreClocks(compared) })
}

// Remains returns clocks.View.Remains, or the error of a task that has failed.
func (t *Task) Remains() (progress.Remains, error) {
	if t.failed != nil {
		return progress.Remains{}, t.failed
	}
	return Inspect(t, clocks.View.Remains)
}

// ClockTable returns clocks.View.ClockTable, or the error of a task that has failed. It is empty
// before Begin.
func (t *Task) ClockTable() (clocks.ClockTable, error) {
	if t.failed != nil || !t.hasBegun {
		return nil, t.failed
	}
	return Inspect(t, clocks.View.ClockTable)
}

// HeldClocks returns clocks.View.HeldClocks, and nothing unless the task is running.
func (t *Task) HeldClocks() ([]clocks.HeldClock, error) {
	if t.failed != nil || !t.hasBegun {
		return nil, nil
	}
	return Inspect(t, clocks.View.HeldClocks)
}

// DelayedResults returns clocks.View.DelayedResults, and nothing unless the task is running.
func (t *Task) DelayedResults() ([]clocks.Delayed, error) {
	if t.failed != nil || !t.hasBegun {
		return nil, nil
	}
	return Inspect(t, clocks.View.DelayedResults)
}
