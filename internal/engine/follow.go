package engine

import "github.com/kolkstreams/kolk/internal/engine/meta"

// A standby is a task that is restored again and again, and never started.

// Follow makes the stores expire entries by a later commit of the task's owner.
func (t *Task) Follow(committed []meta.Committed) {
	t.carried.Past().Follow(committed)
	t.clocks.Follow()
}

// CaughtUp lets the stores remove what they have kept for a restore: see stores.Set.CaughtUp.
func (t *Task) CaughtUp(pause func() error) (err error) {
	defer t.recoverError("restore", &err)
	return t.stores.CaughtUp(pause)
}

// Preload reads the rows of the stores that keep them all in memory.
func (t *Task) Preload() (err error) {
	defer t.recoverError("restore", &err)
	t.stores.Preload()
	return nil
}
