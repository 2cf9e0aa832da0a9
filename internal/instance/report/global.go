package report

import (
	"context"
	"maps"
	"sync"

	"github.com/kolkstreams/kolk/internal/engine/global"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// GlobalTask stands for the task in the copies of global tables.
const GlobalTask = global.TaskName

// Global takes the reports on a global table.
type Global struct {
	watch func(ctx context.Context, task string, copies []Restore) (done func())

	mu     sync.Mutex
	open   *global.Table // nil while the table is closed
	copies []Restore
	state  GlobalState // without Copies
}

// GlobalState is what the reports on a global table say together.
type GlobalState struct {
	Table   *graph.GlobalTable
	Store   Store            // its size is that of the table when it was last open
	Copies  []RestoreState   // one for each partition that is or was copied
	Dropped map[string]int64 // records that are not rows, by reason
	Lag     int64            // offsets of the topic that have yet to reach the table and its hooks
	HasLag  bool             // else Lag is only a lower bound
}

// Opened says where the rows are from now on; nil before the table is closed.
func (g *Global) Opened(table *global.Table) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.measure()
	g.open = table
}

// Copying is called before partitions of the topic are copied, and done after it.
func (g *Global) Copying(ctx context.Context, copies []Restore) (done func()) {
	g.mu.Lock()
	g.copies = copies
	g.mu.Unlock()
	return g.watch(ctx, GlobalTask, copies)
}

// Dropped counts a record that is not a row.
func (g *Global) Dropped(reason string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state.Dropped[reason]++
}

// Measured sets the lag of the table.
func (g *Global) Measured(lag int64, isKnown bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state.Lag, g.state.HasLag = lag, isKnown
}

// State returns what is known now.
func (g *Global) State() GlobalState {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.measure()
	s := g.state
	s.Copies, s.Dropped = States(g.copies), maps.Clone(s.Dropped)
	return s
}

// measure updates the size of the table. The caller holds the lock.
func (g *Global) measure() {
	if g.open != nil {
		st := g.open.Stats()
		g.state.Store.Entries, g.state.Store.Bytes = st.Sure()
		g.state.Store.Pending = st.Pending
	}
}
