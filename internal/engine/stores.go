package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// openStore opens the store of a slot. All earlier slots must be open.
func (t *Task) openStore(slot int, d *state.Decl) (err error) {
	defer current.Catch(&err) // of a serde's Bind
	keep := &state.Keep{Floor: -1, Cell: d.Cell}
	t.eachPart(slot, func(previous *meta.Part) {
		if previous.Retention > d.Retention+d.Beyond {
			keep.Retention, t.retentionShortened = previous.Retention, true
		}
	})
	backend := t.env.Disk
	if d.InMemory {
		backend = t.env.Memory
	}
	at := t.env.Locations[slot]
	live, err := d.OpenAt(t.env.Context, graph.Changelog(t.env.App, d), state.Env{
		Slot: 2 * at.Slot, Segment: at.Segment, Keep: keep, Backend: backend, Budget: t.env.Budget,
		Now: t.now, StreamTime: func() int64 { return t.timeOfStore(slot) },
		KeepsAborted: t.env.KeepsAborted, Queue: presentQueue{t},
		Drop: func(reason string) { t.context().Drop(t.context().Counter(t.current.Node(), reason), t.current.Rec()) },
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

// eachPart calls f for what the committed offsets list for a store: those of the inputs that feed
// the store, and Env.Former.
func (t *Task) eachPart(slot int, f func(*meta.Part)) {
	name := meta.NameHash(t.Sub.Stores[slot].Full())
	for i := range t.env.Committed {
		if feeds := t.Sub.Inputs[i].Stores; feeds != nil && !slices.Contains(feeds, slot) {
			continue
		}
		if p := t.env.Committed[i].Meta.Part(name); p != nil {
			f(p)
		}
	}
	if p := t.env.Former.Part(name); p != nil {
		f(p)
	}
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
