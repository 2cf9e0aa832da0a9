package engine

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"sync"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Global is an open global table. Many goroutines may use it.
//
// Changes come in batches while tasks process records. A record must see the same table from the
// beginning to the end of its processing. So a change stays in memory, above the store, as long as
// a record is being processed that began before the change.
type Global struct {
	Table   *graph.GlobalTable
	check   graph.RowCheck
	drain   EndDrain
	version atomic.Int64 // number of the last complete batch

	mu      sync.Mutex
	live    state.Live
	pending map[string][]change // not in the store yet: by key, in order of version
	readers map[*GlobalReader]bool
}

type change struct {
	version int64
	value   []byte // nil is a delete
	at      int64
}

// OpenGlobal opens a global table. env needs only the location of the rows and the memory budget.
// Serdes that must know their topic may ask a server until ctx ends.
func OpenGlobal(ctx context.Context, table *graph.GlobalTable, env state.Env) (*Global, error) {
	env.Now = func() int64 { return 0 }
	env.StreamTime = func() int64 { return -1 }
	env.Drop = func(string) {}
	check, err := table.Check(ctx)
	if err != nil {
		return nil, err
	}
	live, err := table.Store.OpenAt(ctx, table.Topic, env)
	if err != nil {
		return nil, err
	}
	return &Global{
		Table: table, check: check, live: live, pending: make(map[string][]change), readers: make(map[*GlobalReader]bool),
		drain: DrainOf(ctx),
	}, nil
}

// Check returns the reason to drop a record; empty if the record is a row of the table. A record
// that cannot be decoded is an error, unless the policy is to skip it. Check gives a row the key
// under which it is stored.
func (g *Global) Check(r *Record) (dropped string, err error) {
	if r.Key == nil {
		return "null_key", nil
	}
	key, value, err := g.check(r.Key, r.Value)
	if err == nil {
		err = state.CheckRow(key, value)
	}
	if err != nil {
		if err = g.drain.excuse(err); g.Table.Node.OnError.Kind == graph.Skip && !IsOutage(err) {
			return "skipped", nil
		}
		return "", fmt.Errorf("offset %d of topic %s: %w", r.Offset, g.Table.Topic, err)
	}
	r.Key, r.Value = key, value
	return "", nil
}

// HasOtherKeys reports whether a row is stored under other bytes than lookups encode for its key.
func (g *Global) HasOtherKeys() (has bool, err error) {
	if !g.Table.Respells {
		return false, nil
	}
	rows, err := g.Ask(&state.Question{Op: state.OpRange})
	if err != nil {
		return false, err
	}
	defer rows.Release()
	err = rows.Visit(func(f state.Found) bool {
		key, _, err := g.check(f.Key, nil)
		has = err == nil && !bytes.Equal(key, f.Key)
		return !has
	})
	return has, err
}

// Load applies a record before any task reads the table. If the backend is empty, the record goes
// through its bulk loader. Otherwise the loader is nil.
func (g *Global) Load(to state.Loader, r *Record) (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer recoverBroken(&err)
	if to != nil {
		return g.live.Load(to, r.Key, r.Value, r.Time)
	}
	return g.live.Restore(r.Key, r.Value, r.Time)
}

// Apply applies a batch of records and keeps their bytes. Records whose processing begins from now
// on see the whole batch.
func (g *Global) Apply(recs []Record) (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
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
func (g *Global) ApplyPending() (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer recoverBroken(&err)
	return g.applyPending()
}

func (g *Global) applyPending() error {
	if len(g.pending) == 0 {
		return nil
	}
	seen := int64(math.MaxInt64)
	for r := range g.readers {
		seen = min(seen, r.pin.Load())
	}
	for key, list := range g.pending {
		n := len(list)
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
	return nil
}

// Pending returns how many rows have changes that are not in the store yet.
func (g *Global) Pending() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.pending)
}

// Freeze begins a checkpoint of the store.
func (g *Global) Freeze() (batches []state.Batch, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer recoverBroken(&err)
	return g.live.Freeze(), nil
}

// Applied ends a checkpoint. It calls switched, which must make the backend show the checkpoint's
// rows.
func (g *Global) Applied(switched func()) (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer recoverBroken(&err)
	switched()
	g.live.Applied()
	return nil
}

// Stats returns the size of the table.
func (g *Global) Stats() state.Stats {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.live.Stats()
}

// Ask begins to answer a question about the table. The answer lacks changes that a task does not
// see yet, because it processes an earlier record.
func (g *Global) Ask(q *state.Question) (state.Answer, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	a, _, err := state.Begin(g.live, q, -1, math.MaxInt)
	return a, err
}

// Live returns the store. The caller must make sure that nobody else uses the table meanwhile.
func (g *Global) Live() state.Live { return g.live }

// Close gives the table's memory back to the budget.
func (g *Global) Close() {
	g.mu.Lock()
	defer g.mu.Unlock()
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

// GlobalReader reads a global table for one task.
type GlobalReader struct {
	g *Global
	// pin is the version that the record being processed sees; unpinned if there is no such record.
	pin atomic.Int64
}

const unpinned = math.MaxInt64

// Read reads one row for the record that is being processed. If this record sees a change of the
// row that is not in the store yet, Read calls useChange with the change. Otherwise it calls
// useStore with the store. key returns the encoded key, and is called only if necessary.
func (r *GlobalReader) Read(
	key func() ([]byte, error), useChange func(value []byte, at int64), useStore func(state.Live),
) error {
	g := r.g
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.pending) > 0 {
		k, err := key()
		if err != nil {
			return err
		}
		list, pin := g.pending[string(k)], r.pin.Load()
		for i := len(list) - 1; i >= 0; i-- {
			if list[i].version <= pin {
				useChange(list[i].value, list[i].at)
				return nil
			}
		}
	}
	useStore(g.live)
	return nil
}

// Global returns the task's reader of a global table; nil if the process does not have the table.
// Operators call it once, when they are built.
func (t *Context) Global(store string) *GlobalReader {
	g := t.env.Globals[store]
	if g == nil {
		return nil
	}
	for _, r := range t.globals {
		if r.g == g {
			return r
		}
	}
	r := &GlobalReader{g: g}
	r.pin.Store(unpinned)
	g.mu.Lock()
	g.readers[r] = true
	g.mu.Unlock()
	t.globals = append(t.globals, r)
	return r
}

// pin makes the task see the present version of all global tables until unpin.
func (t *Task) pin() {
	for _, r := range t.globals {
		r.pin.Store(r.g.version.Load())
	}
}

func (t *Task) unpin() {
	for _, r := range t.globals {
		r.pin.Store(unpinned)
	}
}

// closeGlobals closes the task's readers of global tables.
func (t *Task) closeGlobals() {
	for _, r := range t.globals {
		r.g.mu.Lock()
		delete(r.g.readers, r)
		r.g.mu.Unlock()
	}
	t.globals = nil
}
