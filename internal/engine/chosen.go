package engine

import (
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// choices are the topics that records have chosen. Only with them can a tool compare all outputs.
// A rollback takes none back, since its records come again.
type choices struct {
	list   meta.Chosen     // its map is replaced, never changed
	recent map[string]bool // are not in the list yet
	// hadOwner is set if a former owner has taken records, and hasPast if the list says what is known
	// of those.
	hadOwner, hasPast bool
}

// inherit takes the metadata of an input's committed offset.
func (c *choices) inherit(m *meta.Meta) {
	if c.hadOwner = c.hadOwner || m.PartitionTime >= 0; m.Chosen != nil {
		c.list, c.hasPast = c.list.With(*m.Chosen), true
	}
}

// NoteChosen notes that a record has chosen a topic.
func (t *Context) NoteChosen(topic string) {
	if c := &t.choices; !c.recent[topic] {
		if c.recent == nil {
			c.recent = make(map[string]bool)
		}
		c.recent[strings.Clone(topic)] = true
	}
}

// Chosen returns the topics that records have chosen; nil if the task has no such sink.
func (t *Task) Chosen() *meta.Chosen {
	if !slices.ContainsFunc(t.Sub.Outputs, func(out *graph.Output) bool { return out.Dynamic }) {
		return nil
	}
	c, now := &t.choices, t.env.Wall()/1000
	if c.hadOwner && !c.hasPast {
		c.list.Since, c.hasPast = now, true
	}
	if len(c.recent) > 0 {
		more := meta.Chosen{Last: make(map[uint32]int64)}
		for topic := range c.recent {
			more.Last[meta.NameHash(topic)] = now
		}
		c.list = c.list.With(more)
		clear(c.recent)
	}
	return new(c.list)
}
