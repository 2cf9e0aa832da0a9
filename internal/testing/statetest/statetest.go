// Package statetest runs a store in a test as a task does, but without a task: it commits, rolls
// back, writes checkpoints, and restores the store after a restart.
package statetest

import (
	"bytes"
	"errors"
	"log/slog"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/store/badgerstore"
	"github.com/kolkstreams/kolk/store/memstore"
)

// Open opens a backend. The backend has the rows of its last checkpoint, or none if isNew is set.
type Open func(isNew bool) state.Backend

// InMemory opens backends in memory.
func InMemory() Open {
	disk := memstore.NewDisk()
	return func(isNew bool) state.Backend {
		if isNew {
			disk = memstore.NewDisk()
		}
		return disk.Open()
	}
}

// OnDisk opens backends in temporary folders.
func OnDisk(t testing.TB) Open {
	dir := t.TempDir()
	return func(isNew bool) state.Backend {
		if isNew {
			dir = t.TempDir()
		}
		s, err := badgerstore.Open(dir, badgerstore.Config{Memory: 8 << 20, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
}

// Check checks a property of a store at most limit times in memory. Opening a database takes long,
// so on disk it does so six times.
func Check(t *testing.T, limit int, property func(rt *rapid.T, open Open)) {
	for _, c := range []struct {
		name  string
		limit int
		open  func() Open
	}{
		{"memory", limit, InMemory},
		{"disk", 6, func() Open { return OnDisk(t) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			runs := 0
			rapid.Check(t, func(rt *rapid.T) {
				if runs++; runs <= c.limit {
					property(rt, c.open())
				}
			})
		})
	}
}

// Record is a record of a store's changelog.
type Record struct {
	Key, Value []byte
	At         int64
}

// Fixture is a store with its backend and its changelog.
type Fixture[S state.SegmentedLive] struct {
	Store   S
	Backend state.SegmentedBackend
	// Log is the changelog. The records of the open transaction are the last ones.
	Log []Record
	// Finish completes the checkpoint that Freeze has started. It is nil if there is none.
	Finish func()

	t           rapid.TB
	budget      *state.Budget
	openBackend Open
	openStore   func(state.Env) S
	flushed     int // number of records of the open transaction
	applied     int // length of Log at the last checkpoint
}

// New opens a store on a backend.
func New[S state.SegmentedLive](t rapid.TB, budget *state.Budget, backend Open, store func(state.Env) S) *Fixture[S] {
	f := &Fixture[S]{t: t, budget: budget, openBackend: backend, openStore: store}
	f.open(false)
	return f
}

func (f *Fixture[S]) open(isNew bool) {
	f.Backend, f.Finish = f.openBackend(isNew).(state.SegmentedBackend), nil
	f.Store = f.openStore(state.Env{Backend: f.Backend, Budget: f.budget})
}

// Flush writes the dirty entries to the changelog.
func (f *Fixture[S]) Flush() { f.FlushUpTo(math.MaxInt) }

// FlushUpTo writes at most n dirty entries to the changelog. The write of the next one fails.
func (f *Fixture[S]) FlushUpTo(n int) {
	errFull := errors.New("no more entries")
	if err := f.Store.Flush(func(key, value []byte, at int64) error {
		if n--; n < 0 {
			return errFull
		}
		f.Log = append(f.Log, Record{bytes.Clone(key), bytes.Clone(value), at})
		f.flushed++
		return nil
	}); err != nil && err != errFull {
		f.t.Fatal(err)
	}
}

// Commit flushes and ends the open transaction.
func (f *Fixture[S]) Commit() {
	f.Flush()
	f.Store.Committed()
	f.flushed = 0
}

// Rollback aborts the open transaction.
func (f *Fixture[S]) Rollback() {
	f.Store.Rollback()
	f.Log, f.flushed = f.Log[:len(f.Log)-f.flushed], 0
}

// Freeze starts a checkpoint. Finish completes it.
func (f *Fixture[S]) Freeze() {
	upTo := len(f.Log) - f.flushed
	batches := f.Store.Freeze()
	segments, drop := f.Store.FreezeSegments()
	f.Finish = func() {
		if err := f.Backend.ApplySegments(batches, segments, drop, nil); err != nil {
			f.t.Fatal(err)
		}
		f.Backend.Switch()
		f.Store.Applied()
		f.checkCount()
		f.applied, f.Finish = upTo, nil
	}
}

// checkCount fails the test if the backend counts other rows than it has.
func (f *Fixture[S]) checkCount() {
	n := int64(0)
	for _, number := range f.Backend.Segments(0) {
		if err := f.Backend.ScanSegment(state.Segment{Number: number}, nil, nil, false, func(_, _ []byte) bool {
			n++
			return true
		}); err != nil {
			f.t.Fatal(err)
		}
	}
	if rows, _ := f.Backend.Count(0); rows != n {
		f.t.Fatalf("the backend counts %d rows and has %d", rows, n)
	}
}

// Checkpoint writes a checkpoint.
func (f *Fixture[S]) Checkpoint() {
	f.Freeze()
	f.Finish()
}

// Stop rolls back the open transaction and closes the store.
func (f *Fixture[S]) Stop() {
	f.Rollback()
	f.Store.Close()
	if used, reserved := f.budget.Used(), f.budget.Reserved(); used != 0 || reserved != 0 {
		f.t.Fatalf("a closed store holds %d bytes of the budget and %d for filters", used, reserved)
	}
	if err := f.Backend.Close(true); err != nil {
		f.t.Fatal(err)
	}
}

// Resume opens the store again after Stop. It restores what came after the last checkpoint. If the
// backend was lost, Resume loads the whole changelog into a new one.
func (f *Fixture[S]) Resume(isLost bool) {
	f.open(isLost)
	if !isLost {
		for _, r := range f.Log[f.applied:] {
			if err := f.Store.Restore(r.Key, r.Value, r.At); err != nil {
				f.t.Fatal(err)
			}
		}
		return
	}
	loader, err := f.Backend.Load()
	if err != nil {
		f.t.Fatal(err)
	}
	for _, r := range f.Log {
		if err := f.Store.Load(loader, r.Key, r.Value, r.At); err != nil {
			f.t.Fatal(err)
		}
	}
	if err := loader.Finish(nil); err != nil {
		f.t.Fatal(err)
	}
	f.applied = len(f.Log)
}
