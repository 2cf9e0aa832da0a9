package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
)

// ReplayHeader has the ID of the letter in a replayed record.
const ReplayHeader = input.ReplayHeader

// MayReenter reports whether a record of the task can have a Reentry.
func (t *Context) MayReenter() bool {
	return slices.ContainsFunc(t.Sub.Stores, func(d *state.Decl) bool { return d.Layout.IsByID })
}
