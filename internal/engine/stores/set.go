package stores

import (
	"context"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// Config is what the stores of a task need from it.
type Config struct {
	App       string
	Graph     *graph.Graph
	Sub       *graph.Sub
	Partition int32
	Context   context.Context // serdes may ask a server until it ends
	Current   *current.Record
	Queues    *input.Queues
	Carried   *carried.Facts
	Drops     *drops.Counters

	// These are the fields of engine.Env.
	Disk, Memory state.Backend
	Locations    []meta.Location
	Budget       *state.Budget
	KeepsAborted bool

	// Now returns the event time for a write, and StreamTime the clock of a store.
	Now        func() int64
	StreamTime func(slot int) int64
}

// Set has the open stores of a task. It must not be copied after Open.
type Set struct {
	config Config
	task   string // its id
	live   []state.Live
	slots  map[string]int // by name

	// By slot:
	expiry   []*Expiry
	restored []int64            // the largest event time of the restored records; -1 without any
	expired  []func(key []byte) // see OnExpired

	edits          Edits
	hasUncommitted bool
}

// Open opens all stores, with the rows of their backends' last checkpoint.
func (s *Set) Open(c Config) error {
	n := len(c.Sub.Stores)
	*s = Set{config: c, task: c.Sub.TaskID(c.Partition), slots: make(map[string]int, n),
		restored: slices.Repeat([]int64{-1}, n), expired: make([]func([]byte), n), edits: Edits{set: s}}
	for slot, d := range c.Sub.Stores {
		if err := s.open(slot, d); err != nil {
			return fmt.Errorf("task %s: store %q: %w", s.task, d.Name, err)
		}
	}
	return nil
}

func (s *Set) open(slot int, d *state.Decl) (err error) {
	defer current.Catch(&err) // of a serde's Bind
	c, e := &s.config, newExpiry(slot, d, s.config.Carried)
	backend := c.Disk
	if d.InMemory {
		backend = c.Memory
	}
	at := c.Locations[slot]
	e.live, err = d.OpenAt(c.Context, graph.Changelog(c.App, d), state.Env{
		Slot: 2 * at.Slot, Segment: at.Segment, Keep: &e.keep, Backend: backend, Budget: c.Budget,
		KeepsAborted: c.KeepsAborted, Queue: presentQueue{c.Current.Rec(), c.Queues, len(c.Sub.Inputs)},
		Now: c.Now, StreamTime: func() int64 { return c.StreamTime(slot) }, TakesOldRows: c.Graph.IsOrdered,
		Drop: func(reason string) { c.Drops.Of(c.Current.Node(), reason).Drop(c.Current.Rec()) },
		Deleted: func(key []byte) {
			if f := s.expired[slot]; f != nil {
				f(key)
			}
		},
	})
	if err != nil {
		return err
	}
	s.slots[d.Name] = slot
	s.live, s.expiry = append(s.live, e.live), append(s.expiry, e)
	return nil
}

// presentQueue implements state.Queue. It lets a store read ahead in the queue of the current
// record.
type presentQueue struct {
	rec    *current.Rec
	queues *input.Queues
	inputs int
}

func (p presentQueue) Place() (input int, taken int64) {
	input = p.rec.Input
	if input < 0 || input >= p.inputs {
		return -1, 0
	}
	return input, p.queues.TakenFrom(input)
}

func (p presentQueue) Key(n int) ([]byte, bool) { return p.queues.KeyAhead(p.rec.Input, n) }

// All returns the stores, by slot.
func (s *Set) All() []state.Live { return s.live }

// Slot returns the slot of a store, or -1 if the task has none with this name.
func (s *Set) Slot(name string) int {
	if slot, ok := s.slots[name]; ok {
		return slot
	}
	return -1
}

// Named returns the store with a name, or nil.
func (s *Set) Named(name string) state.Live {
	if slot, ok := s.slots[name]; ok {
		return s.live[slot]
	}
	return nil
}

// Of returns the store of a declaration, or nil.
func (s *Set) Of(d state.Declared) state.Live { return s.Named(state.Of(d).Name) }

// Expiry returns the rules by which the entries of a store expire.
func (s *Set) Expiry(slot int) *Expiry { return s.expiry[slot] }

// Edits returns what changes rows from outside.
func (s *Set) Edits() *Edits { return &s.edits }

// OnExpired registers a function that is called for every entry that a store removes because of its
// bound, with the encoded key.
func (s *Set) OnExpired(store string, f func(key []byte)) { s.expired[s.Slot(store)] = f }

// HasOnExpired reports whether an operator has called OnExpired for a store.
func (s *Set) HasOnExpired(store string) bool { return s.expired[s.Slot(store)] != nil }

// ForgetOperators drops all that operators have registered. Call it before they are built again.
func (s *Set) ForgetOperators() {
	clear(s.expired)
	s.edits = Edits{set: s}
}

// Close gives the memory of the stores back to the budget.
func (s *Set) Close() {
	for _, store := range s.live {
		store.Close()
	}
}
