package local

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// Correct is engine.Task.Correct between two goals. It processes and commits all that follows.
func (r *Replay) Correct(task *Task, slot int, entries []state.Found, value []byte) error {
	return r.correct(task, func() error { return task.Correct(slot, entries, value) })
}

// EraseMember is like Correct, for engine.Task.EraseMember.
func (r *Replay) EraseMember(task *Task, slot int, rows []state.Found, key []byte) error {
	return r.correct(task, func() error { return task.EraseMember(slot, rows, key) })
}

func (r *Replay) correct(task *Task, change func() error) error {
	t := r.tasks[slices.IndexFunc(r.tasks, func(t *running) bool { return &t.Task == task })]
	err := change()
	if err == nil {
		err = r.stepped(t)
	}
	if err != nil {
		return err
	}
	return r.settle()
}
