package drops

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
	c.hadOwner = c.hadOwner || m.PartitionTime >= 0
	if m.Chosen != nil {
		c.list, c.hasPast = c.list.With(*m.Chosen), true
	}
}

func (c *choices) note(topic string) {
	if c.recent[topic] {
		return
	}
	if c.recent == nil {
		c.recent = make(map[string]bool)
	}
	c.recent[strings.Clone(topic)] = true // the name may share the memory of a record
}

// upTo returns the list at a time of the wall clock, in seconds.
func (c *choices) upTo(now int64) *meta.Chosen {
	if c.hadOwner && !c.hasPast { // an earlier release has chosen topics, and kept no list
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

// NoteChosen notes that a record has chosen a topic.
func (s *Counters) NoteChosen(topic string) { s.choices.note(topic) }

// Chosen returns the topics that records have chosen; nil if the task has no such sink. It
// dates those that are new since the last call with the wall clock.
func (s *Counters) Chosen() *meta.Chosen {
	if !slices.ContainsFunc(s.config.Sub.Outputs, func(out *graph.Output) bool { return out.Dynamic }) {
		return nil
	}
	return s.choices.upTo(s.config.Wall() / 1000)
}
