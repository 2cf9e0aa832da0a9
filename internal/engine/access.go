package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/readers"
	"github.com/kolkstreams/kolk/internal/engine/stores"
)

// parts own the state of a task: see the package comment. Operators and drivers reach them
// directly.
type parts struct {
	queues  *input.Queues
	current current.Record
	globals global.Readers
	carried carried.Facts
	drops   drops.Counters
	stores  stores.Set
	calls   inflight.Calls
	clocks  clocks.Clocks
	readers readers.Set
}

// Current returns the record that is being processed, and the node that has it.
func (p *parts) Current() *current.Record { return &p.current }

// Globals returns the global tables that the task reads.
func (t *Context) Globals() *global.Readers { return &t.globals }

// Carried returns what the task keeps in the metadata of its offsets.
func (p *parts) Carried() *carried.Facts { return &p.carried }

// Drops returns the counters and policies for records that give no result.
func (p *parts) Drops() *drops.Counters { return &p.drops }

// Stores returns the open stores.
func (p *parts) Stores() *stores.Set { return &p.stores }

// Calls returns the operators that call services in the background.
func (p *parts) Calls() *inflight.Calls { return &p.calls }

// Clocks returns the clocks, holds and timers of the operators.
func (t *Context) Clocks() *clocks.Operators { return (*clocks.Operators)(&t.clocks) }

// Clocks returns the event time of the task.
func (t *Task) Clocks() *clocks.Clocks { return &t.clocks }

// Readers returns what decodes the records of the inputs.
func (p *parts) Readers() *readers.Set { return &p.readers }
