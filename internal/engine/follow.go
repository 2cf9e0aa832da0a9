package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// A standby is a task that is restored again and again, and never started.

// Follow makes the stores expire entries by a later commit of the task's owner.
func (t *Task) Follow(committed []meta.Committed) {
	past := t.carried.Past()
	past.Follow(committed)
	t.noteFormerLimits()
	t.lastCommit.stream = max(t.lastCommit.stream, past.StreamTime())
	for slot, keep := range t.keeps {
		retention, floor := past.Retention(slot)
		keep.Retention, keep.Floor = retention, max(keep.Floor, floor)
		if keep.Held != nil {
			*keep.Held = t.carried.Past().Bookmark(slot).At
			*keep.CommittedHeld = *keep.Held
		}
		// The changelog may have rows of a later commit, whose bookmark keeps windows from expiring.
		if t.expiresByOperator() || keep.Held != nil {
			t.expireByCommit(slot)
		}
	}
}

// pruner is a store whose restore keeps rows for records that may follow.
type pruner interface {
	CaughtUp()
	Prune() (more bool)
}

// CaughtUp says that all commits which had ended at the last call are restored. Stores remove what
// they have kept for those. pause is called now and then, and may make a checkpoint.
func (t *Task) CaughtUp(pause func() error) (err error) {
	defer t.recoverError("restore", &err)
	for _, s := range t.stores {
		if s, ok := s.(pruner); ok {
			for s.CaughtUp(); err == nil && s.Prune(); {
				err = pause()
			}
		}
	}
	return err
}

// resident is a store that has all its rows in memory, and reads them at first use.
type resident interface {
	// Preload reads the rows now.
	Preload()
	// Adopt takes the rows from the closed store that had the backend before.
	Adopt(former state.Live)
}

// Preload reads the rows of the stores that keep them all in memory.
func (t *Task) Preload() (err error) {
	defer t.recoverError("restore", &err)
	for _, s := range t.stores {
		if s, ok := s.(resident); ok {
			s.Preload()
		}
	}
	return nil
}

// Adopt takes over the preloaded rows of a released task, whose last checkpoint the backends have.
func (t *Task) Adopt(former *Task) {
	for slot, s := range t.stores {
		if s, ok := s.(resident); ok {
			s.Adopt(former.stores[slot])
		}
	}
}
