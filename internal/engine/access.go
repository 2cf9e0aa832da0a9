package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/stores"
)

// Operators and drivers reach the parts of a task directly. A part has an accessor only for the
// side that needs it.

// Current returns the record that is being processed, and the node that has it.
func (t *Context) Current() *current.Record { return &t.current }

// Current is Context.Current for a driver.
func (t *Task) Current() *current.Record { return &t.current }

// Globals returns the global tables that the task reads.
func (t *Context) Globals() *global.Readers { return &t.globals }

// Carried returns what the task keeps in the metadata of its offsets.
func (t *Context) Carried() *carried.Facts { return &t.carried }

// Carried is Context.Carried for a driver.
func (t *Task) Carried() *carried.Facts { return &t.carried }

// Drops returns the counters and policies for records that give no result.
func (t *Context) Drops() *drops.Counters { return &t.drops }

// Drops is Context.Drops for a driver.
func (t *Task) Drops() *drops.Counters { return &t.drops }

// Stores returns the open stores.
func (t *Context) Stores() *stores.Set { return &t.stores }

// Stores is Context.Stores for a driver.
func (t *Task) Stores() *stores.Set { return &t.stores }

// Calls returns the operators that call services in the background.
func (t *Context) Calls() *inflight.Calls { return &t.calls }

// Calls is Context.Calls for a driver.
func (t *Task) Calls() *inflight.Calls { return &t.calls }
