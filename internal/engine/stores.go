package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/stores"
	"github.com/kolkstreams/kolk/internal/state"
)

// Opened returns a store as processors see it; nil if the sub-topology does not have it.
func (t *Context) Opened(d state.Declared) any {
	s := t.stores.Of(d)
	if s == nil {
		s = t.globals.Store(state.Of(d).Name)
	}
	if o, ok := s.(state.Opener); ok {
		return o.Opened()
	}
	return s
}

// Freeze begins a checkpoint: see stores.Set.Freeze. An error stops the task.
func (t *Task) Freeze(data []byte) (c *stores.Checkpoint, err error) {
	defer t.recoverError("checkpoint", &err)
	return t.stores.Freeze(data), nil
}

// Applied ends a checkpoint: see stores.Set.Applied. An error stops the task.
func (t *Task) Applied(c *stores.Checkpoint) (err error) {
	defer t.recoverError("checkpoint", &err)
	t.stores.Applied(c)
	return nil
}
