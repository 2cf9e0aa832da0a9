package stores

import (
	"errors"

	"github.com/kolkstreams/kolk/internal/state"
)

// Restore applies a committed changelog record to a store. Records must come in order of offset.
// They go through the bulk loader of an empty backend, unless that is nil.
func (s *Set) Restore(to state.Loader, slot int, key, value []byte, at int64) (err error) {
	if key == nil {
		return nil
	}
	s.restored[slot] = max(s.restored[slot], at)
	if to == nil {
		err = s.live[slot].Restore(key, value, at)
	} else {
		err = s.live[slot].Load(to, key, value, at)
	}
	// In a user's topic, this is a record that the store refused when it was processed.
	if s.config.Sub.Stores[slot].Source != "" && errors.Is(err, state.ErrTooLarge) {
		return nil
	}
	return err
}

// NewestRestored returns the largest event time that Restore has had for a store, or -1.
func (s *Set) NewestRestored(slot int) int64 { return s.restored[slot] }

// pruner is a store whose restore keeps rows for records that may follow.
type pruner interface {
	CaughtUp()
	Prune() (more bool)
}

// CaughtUp says that all commits which had ended at the last call are restored. Stores remove what
// they have kept for those. pause is called now and then, and may make a checkpoint.
func (s *Set) CaughtUp(pause func() error) (err error) {
	for _, store := range s.live {
		p, ok := store.(pruner)
		if !ok {
			continue
		}
		p.CaughtUp()
		for err == nil && p.Prune() {
			err = pause()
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
func (s *Set) Preload() {
	for _, store := range s.live {
		if r, ok := store.(resident); ok {
			r.Preload()
		}
	}
}

// Adopt takes over the preloaded rows of a closed set, whose last checkpoint the backends have.
func (s *Set) Adopt(former *Set) {
	for slot, store := range s.live {
		if r, ok := store.(resident); ok {
			r.Adopt(former.live[slot])
		}
	}
}
