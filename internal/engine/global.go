package engine

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// GlobalTask stands for the task in what is reported about a global table.
const GlobalTask = "global"

// Global is an open global table. Many goroutines may use it.
//
// Changes come in batches while tasks process records. A record must see the same table from the
// beginning to the end of its processing. So a change stays in memory, above the store, as long as
// a record is being processed that began before the change.
type Global struct {
	Table   *graph.GlobalTable
	check   graph.RowCheck
	hook    graph.RowHook // nil without Table.OnChange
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
	readers []*globalReader
}

// lock is for changes of the table. Each reader has locks of its own, so readers wait neither for
// each other nor for queries, which take only mu.
func (g *Global) lock() {
	g.mu.Lock()
	for _, r := range g.readers {
		r.ranging.Lock()
	}
	g.lockReaders()
}

// tryLock waits only for lookups in memory.
func (g *Global) tryLock() bool {
	if !g.mu.TryLock() {
		return false
	}
	for i, r := range g.readers {
		if !r.ranging.TryLock() {
			for _, locked := range g.readers[:i] {
				locked.ranging.Unlock()
			}
			g.mu.Unlock()
			return false
		}
	}
	g.lockReaders()
	return true
}

func (g *Global) lockReaders() {
	for _, r := range g.readers {
		r.mu.Lock()
	}
}

func (g *Global) unlock() {
	for _, r := range g.readers {
		r.mu.Unlock()
		r.ranging.Unlock()
	}
	g.mu.Unlock()
}

func (g *Global) addReader(r *globalReader) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.readers = append(g.readers, r)
	g.takeSnapshot()
}

func (g *Global) removeReader(r *globalReader) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.readers = slices.DeleteFunc(g.readers, func(x *globalReader) bool { return x == r }); len(g.readers) == 0 {
		g.releaseSnapshot()
	}
}

func (g *Global) takeSnapshot() {
	if g.disk == nil && len(g.readers) > 0 {
		g.disk = g.backend.Snapshot()
	}
}

// releaseSnapshot does not wait for reads of the snapshot. They are repeated.
func (g *Global) releaseSnapshot() {
	if g.switches.Add(1); g.disk != nil {
		g.disk.Release()
		g.disk = nil
	}
}

type change struct {
	version int64
	value   []byte // nil is a delete
	at      int64
}

// OpenGlobal opens a global table. env needs only the location of the rows and the memory budget.
// Serdes that must know their topic may ask a server until ctx ends.
func OpenGlobal(ctx context.Context, table *graph.GlobalTable, env state.Env) (_ *Global, err error) {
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
	return &Global{
		Table: table, check: check, live: live.(state.Shared), backend: env.Backend, pending: make(map[string][]change),
		drain: current.DrainOf(ctx), hook: hook,
	}, nil
}

// SetSkips gives the table Env.SkipRecords, and the id of its topic. Call it before Check.
//
// The table skips a named record only if it cannot decode the record. An entry may be meant for a
// task that reads the same topic, and must then not cost the table a row.
func (g *Global) SetSkips(names []string, topicID [16]byte) {
	g.skipRecords, g.topicID = names, topicID
}

// Check returns the reason to drop a record; empty if the record is a row of the table. A record
// that cannot be decoded is a *RecordError, unless the policy or SetSkips says to skip it. Check
// gives a row the key under which it is stored.
func (g *Global) Check(partition int32, r *Record) (dropped string, err error) {
	if r.Key == nil {
		return "null_key", nil
	}
	key, value, err := g.checkRow(r.Key, r.Value)
	if err == nil {
		err = state.CheckRow(key, value)
	}
	if err != nil {
		return g.fail(partition, r.Offset, g.drain.Excuse(err))
	}
	r.Key, r.Value = key, value
	return "", nil
}

// fail returns the result of Check for a record that is no valid row.
func (g *Global) fail(partition int32, offset int64, cause error) (dropped string, err error) {
	if current.IsOutage(cause) { // the record is not at fault, so nobody should skip it
		return "", fmt.Errorf("offset %d of topic %s: %w", offset, g.Table.Topic, cause)
	}
	n := g.Table.Node
	e := &current.RecordError{Stage: "decode", Task: GlobalTask, Node: n.Name, Alias: n.Alias, Topic: g.Table.Topic,
		Partition: partition, Offset: offset, TopicID: g.topicID, Err: cause}
	named, _ := current.Skipped(g.skipRecords, g.Table.Topic, partition, g.topicID)
	if n.OnError.Kind == graph.Skip || slices.Contains(named, offset) {
		return "skipped", nil
	}
	return "", e
}

func (g *Global) checkRow(key, value []byte) (rowKey, rowValue []byte, err error) {
	defer current.Catch(&err)
	return g.check(key, value)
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
		key, _, err := g.checkRow(f.Key, nil)
		has = err == nil && !bytes.Equal(key, f.Key)
		return !has
	})
	return has, err
}

// Load applies a record before any task reads the table. If the backend is empty, the record goes
// through its bulk loader. Otherwise the loader is nil.
func (g *Global) Load(to state.Loader, r *Record) (err error) {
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
func (g *Global) Apply(recs []Record) (err error) {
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
func (g *Global) ApplyPending() (err error) {
	g.lock()
	defer g.unlock()
	defer recoverBroken(&err)
	return g.applyPending()
}

func (g *Global) applyPending() error {
	if len(g.pending) == 0 {
		return nil
	}
	seen := int64(math.MaxInt64)
	for _, r := range g.readers {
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
	g.applied.Store(min(seen, g.version.Load()))
	return nil
}

// Versions returns the numbers of the last batch, and of the last one that queries see.
func (g *Global) Versions() (last, applied int64) { return g.version.Load(), g.applied.Load() }

// Pending returns how many rows have changes that are not in the store yet.
func (g *Global) Pending() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.pending)
}

// Freeze begins a checkpoint of the store.
func (g *Global) Freeze() (batches []state.Batch, err error) {
	g.lock()
	defer g.unlock()
	defer recoverBroken(&err)
	return g.live.Freeze(), nil
}

// Applied ends a checkpoint. It calls switched, which must make the backend show the checkpoint's
// rows.
func (g *Global) Applied(switched func()) (err error) {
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

// Close gives the table's memory back to the budget.
func (g *Global) Close() {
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
