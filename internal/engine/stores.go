package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// openStore opens the store of a slot. All earlier slots must be open.
func (t *Task) openStore(slot int, d *state.Decl) (err error) {
	defer current.Catch(&err) // of a serde's Bind
	keep := &state.Keep{Floor: -1, Cell: d.Cell}
	keep.Retention = t.carried.Past().LongerRetention(slot)
	t.retentionShortened = t.retentionShortened || keep.Retention > 0
	if d.HasRetention() {
		t.carried.BindFloor(slot, &keep.Floor)
	}
	backend := t.env.Disk
	if d.InMemory {
		backend = t.env.Memory
	}
	at := t.env.Locations[slot]
	live, err := d.OpenAt(t.env.Context, graph.Changelog(t.env.App, d), state.Env{
		Slot: 2 * at.Slot, Segment: at.Segment, Keep: keep, Backend: backend, Budget: t.env.Budget,
		Now: t.now, StreamTime: func() int64 { return t.timeOfStore(slot) },
		KeepsAborted: t.env.KeepsAborted, Queue: presentQueue{t},
		Drop: func(reason string) { t.drops.Of(t.current.Node(), reason).Drop(t.current.Rec()) },
		Deleted: func(key []byte) {
			if f := t.expired[slot]; f != nil {
				f(key)
			}
		},
	})
	if err != nil {
		return err
	}
	t.byName[d.Name] = slot
	t.keeps = append(t.keeps, keep)
	t.stores = append(t.stores, live)
	t.restored = append(t.restored, restored{newest: -1})
	return nil
}

// Store returns the open store of a declaration; nil if the sub-topology does not have it.
func (t *Context) Store(d state.Declared) state.Live { return t.StoreNamed(state.Of(d).Name) }

// StoreNamed returns the open store with a name; nil if the sub-topology has none.
func (t *taskStores) StoreNamed(name string) state.Live {
	if slot, ok := t.byName[name]; ok {
		return t.stores[slot]
	}
	return nil
}

// Stores returns the open stores, by slot.
func (t *taskStores) Stores() []state.Live { return t.stores }

// Opened returns a store as processors see it; nil if the sub-topology does not have it.
func (t *Context) Opened(d state.Declared) any {
	s := t.Store(d)
	if s == nil {
		s = t.globals.Store(state.Of(d).Name)
	}
	if o, ok := s.(state.Opener); ok {
		return o.Opened()
	}
	return s
}
