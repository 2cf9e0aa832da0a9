package local

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
)

// Correct is engine.Task.Correct between two goals. It processes and commits all that follows.
func (r *Replay) Correct(task *Task, slot int, entries []state.Found, value []byte) error {
	t := r.tasks[slices.IndexFunc(r.tasks, func(t *running) bool { return &t.Task == task })]
	err := t.Correct(slot, entries, value)
	if err == nil {
		err = r.stepped(t)
	}
	if err != nil {
		return err
	}
	return r.settle()
}
