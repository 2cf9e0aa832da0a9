package global

import (
	"context"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Readers are the global tables as one task reads them. The zero value has none.
type Readers struct {
	list []*reader
	// isReadByProcessors is set if the Init or Close of a processor may read a table.
	isReadByProcessors bool
}

// Config says which tables a task reads.
type Config struct {
	Context context.Context // serdes may ask a server until it ends
	Nodes   []*graph.Node
	Tables  map[string]*Table // the open tables of the process, by store name
	Now     func() int64      // see state.Env
}

// Open opens a reader of each table that the nodes read, unless there is one. Call Close even
// after an error.
func (s *Readers) Open(c Config) error {
	for _, n := range c.Nodes {
		for _, store := range n.Globals {
			s.isReadByProcessors = s.isReadByProcessors || n.IsProcessor
			if s.Store(store) != nil {
				continue
			}
			g := c.Tables[store]
			if g == nil {
				return fmt.Errorf("global table %q is not open", store)
			}
			r := &reader{g: g}
			r.pin.Store(unpinned)
			front, err := g.decl.Store.OpenAt(c.Context, g.decl.Topic, state.Env{Global: r, Now: c.Now})
			if err != nil {
				return err
			}
			r.front = front
			g.addReader(r)
			s.list = append(s.list, r)
		}
	}
	return nil
}

// Store returns a table as a read-only store, or nil if no node of the task reads it.
func (s *Readers) Store(name string) state.Live {
	for _, r := range s.list {
		if r.g.decl.Store.Name == name {
			return r.front
		}
	}
	return nil
}

// Pin makes the task see the present version of all tables until Unpin.
func (s *Readers) Pin() {
	for _, r := range s.list {
		// A batch that comes between the load and the store has not seen the pin, and may already have
		// changed the store. So the pin holds only if the version is still the same afterwards.
		for v := int64(-1); v != r.g.version.Load(); {
			v = r.g.version.Load()
			r.pin.Store(v)
		}
	}
}

// PinForProcessors is Pin for Init and Close. These may be slow, and a pin keeps changes from
// queries, so it pins only if a processor can read a table.
func (s *Readers) PinForProcessors() {
	if s.isReadByProcessors {
		s.Pin()
	}
}

// Unpin lets the tables apply the changes that have come since Pin.
func (s *Readers) Unpin() {
	for _, r := range s.list {
		r.pin.Store(unpinned)
	}
}

// Close closes all readers. It may be called again.
func (s *Readers) Close() {
	for _, r := range s.list {
		r.front.Close()
		r.g.removeReader(r)
	}
	s.list = nil
}
