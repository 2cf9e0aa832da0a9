package global

import (
	"context"
	"math"
	"sync"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/state"
)

// TaskName stands for the task in what is reported about a global table.
const TaskName = "global"

// Table is an open global table. Many goroutines may use it.
//
// Changes come in batches while tasks process records. A record must see the same table from the
// beginning to the end of its processing. So a change stays in memory, above the store, as long as
// a record is being processed that began before the change.
type Table struct {
	decl    *graph.GlobalTable
	check   graph.RowCheck
	hook    graph.RowHook // nil without OnChange
	drain   current.EndDrain
	version atomic.Int64 // number of the last complete batch
	applied atomic.Int64 // number of the last batch that queries see

	skipRecords []string // see SetSkips
	topicID     [16]byte

	switches atomic.Int64           // counts the changes of disk
	length   atomic.Pointer[length] // as it was last counted
	ordering sync.Once

	mu      sync.Mutex
	live    state.Shared
	backend state.Backend
	disk    state.Snapshot      // of the backend; nil while there are no readers
	pending map[string][]change // not in the store yet: by key, in order of version
	readers []*reader
}

// change is a write that some task may not see yet.
type change struct {
	version int64
	value   []byte // nil is a delete
	at      int64
}

// Open opens a global table. env needs only the location of the rows and the memory budget.
// Serdes that must know their topic may ask a server until ctx ends.
func Open(ctx context.Context, table *graph.GlobalTable, env state.Env) (_ *Table, err error) {
	defer current.Catch(&err) // of a serde's Bind
	env.Now = func() int64 { return 0 }
	env.StreamTime = func() int64 { return -1 }
	env.Drop = func(string) {}
	check, err := table.Check(ctx)
	if err != nil {
		return nil, err
	}
	var hook graph.RowHook
	if table.OnChange != nil {
		hook, err = table.OnChange(ctx)
		if err != nil {
			return nil, err
		}
	}
	live, err := table.Store.OpenAt(ctx, table.Topic, env)
	if err != nil {
		return nil, err
	}
	return &Table{
		decl: table, check: check, live: live.(state.Shared), backend: env.Backend, pending: make(map[string][]change),
		drain: current.DrainOf(ctx), hook: hook,
	}, nil
}

// Decl returns the declaration of the table.
func (g *Table) Decl() *graph.GlobalTable { return g.decl }

// Load applies a record before any task reads the table. If the backend is empty, the record goes
// through its bulk loader. Otherwise the loader is nil.
func (g *Table) Load(to state.Loader, r *input.Record) (err error) {
	g.lock()
	defer g.unlock()
	defer recoverBroken(&err)
	if to != nil {
		return g.live.Load(to, r.Key, r.Value, r.Time)
	}
	return g.live.Restore(r.Key, r.Value, r.Time)
}

// Apply applies a batch of records and keeps their bytes. Records whose processing begins from now
// on see the whole batch.
func (g *Table) Apply(recs []input.Record) (err error) {
	g.lock()
	defer g.unlock()
	defer recoverBroken(&err)
	v := g.version.Load() + 1
	for i := range recs {
		r := &recs[i]
		g.pending[string(r.Key)] = append(g.pending[string(r.Key)], change{v, r.Value, r.Time})
	}
	g.version.Store(v)
	return g.applyPending()
}

// ApplyPending moves changes into the store once every record that is being processed sees them.
func (g *Table) ApplyPending() (err error) {
	g.lock()
	defer g.unlock()
	defer recoverBroken(&err)
	return g.applyPending()
}

func (g *Table) applyPending() error {
	if len(g.pending) == 0 {
		return nil
	}
	seen := int64(math.MaxInt64)
	for _, r := range g.readers {
		seen = min(seen, r.pin.Load())
	}
	for key, list := range g.pending {
		n := len(list) // how many changes all tasks see
		for n > 0 && list[n-1].version > seen {
			n--
		}
		if n == 0 {
			continue
		}
		last := list[n-1]
		if err := g.live.Restore([]byte(key), last.value, last.at); err != nil {
			return err
		}
		if n == len(list) {
			delete(g.pending, key)
		} else {
			g.pending[key] = list[n:]
		}
	}
	g.applied.Store(min(seen, g.version.Load()))
	return nil
}

// Versions returns the numbers of the last batch, and of the last one that queries see.
func (g *Table) Versions() (last, applied int64) { return g.version.Load(), g.applied.Load() }

// Pending returns how many rows have changes that are not in the store yet.
func (g *Table) Pending() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.pending)
}

// Freeze begins a checkpoint of the store.
func (g *Table) Freeze() (batches []state.Batch, err error) {
	g.lock()
	defer g.unlock()
	defer recoverBroken(&err)
	return g.live.Freeze(), nil
}

// Applied ends a checkpoint. It calls switched, which must make the backend show the checkpoint's
// rows.
func (g *Table) Applied(switched func()) (err error) {
	g.lock()
	defer g.unlock()
	defer recoverBroken(&err)
	g.releaseSnapshot() // first, so that the backend can drop the replaced rows
	switched()
	g.takeSnapshot()
	g.live.Applied()
	return nil
}

// Stats returns the size of the table.
func (g *Table) Stats() state.Stats {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.live.Stats()
}

// Ask begins to answer a question about the table. The answer lacks changes that a task does not
// see yet, because it processes an earlier record.
func (g *Table) Ask(q *state.Question) (state.Answer, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	a, _, err := state.Begin(g.live, q, -1, math.MaxInt)
	return a, err
}

// Close gives the table's memory back to the budget.
func (g *Table) Close() {
	g.lock()
	defer g.unlock()
	g.live.Close()
}

// recoverBroken recovers the panic of a failed store, and turns it into an error.
func recoverBroken(err *error) {
	switch p := recover().(type) {
	case nil:
	case state.Broken:
		*err = p
	default:
		panic(p)
	}
}
