package meta

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Committed is the committed offset of an input of a task.
type Committed struct {
	Next        int64 // offset to go on from; -1 if nothing is committed
	LeaderEpoch int32 // of the last record before Next; -1 if it is not known
	// Known is set if kolk or Kafka Streams committed the offset. Otherwise Meta is empty.
	Known bool
	Meta  Meta
}

// NotCommitted returns what stands for a partition without an offset.
func NotCommitted() Committed {
	return Committed{Next: -1, LeaderEpoch: -1, Meta: Meta{PartitionTime: -1}}
}

// Behind reports whether a part of Meta lacks records before the offset, because another version of
// the application read on without it.
func (c *Committed) Behind(p *Part) bool {
	return p.Left >= 0 && (p.Left < c.Next || c.Meta.IsOfAnchor())
}

// Since returns the event time, in ms, from which on a part has all records of the input. It
// returns -1 if no record is missing. own is set if Kafka Streams has no such part.
func (c *Committed) Since(name uint32, own bool) int64 {
	p := c.Meta.Part(name)
	switch {
	case p != nil && !c.Behind(p):
		return p.Since
	case c.Meta.Foreign && !own:
		return -1
	}
	// The part is new, or another version of the application read on without it.
	return c.Meta.PartitionTime
}

// Lacks reports whether a store that the input feeds has missed some of its records.
func (c *Committed) Lacks(d *state.Decl) bool {
	return c.Known && c.Since(NameHash(d.Full()), d.Own) >= 0
}

// HadStartPosition reports whether the input was declared with a start position at the commit.
func (c Committed) HadStartPosition() bool { return c.Meta.Source.FirstCount.IsSet && !c.Meta.Foreign }

// Moved reports whether another tool has set the offset.
func (c *Committed) Moved() bool {
	was, ok := c.Meta.Source.Offset.Get()
	return c.Next >= 0 && (!c.Known || ok && !c.Meta.Foreign && was != c.Next)
}

// ClocksLost reports whether no committed offset has the clocks of a store, for example because
// another tool has set the offsets of the inputs that feed it. The task then rebuilds the clocks
// from the store's changelog, so all of it must be restored.
func ClocksLost(s *graph.Sub, slot int, committed []Committed) bool {
	name := NameHash(s.Stores[slot].Full())
	for i, c := range committed {
		if c.Known && s.Inputs[i].Feeds(slot) && (c.Meta.Foreign || c.Meta.Part(name) != nil) {
			return false
		}
	}
	return true
}

// TopicSince is Since for a repartition topic. A topic that replaces a variant lacks no more
// records than that one.
func (c *Committed) TopicSince(t *graph.Output) int64 {
	for _, each := range append([]graph.Topic{t.Topic}, t.Variants()...) {
		if p := c.Meta.Part(NameHash(each.Full(""))); p != nil && !c.Behind(p) {
			return p.Since
		}
	}
	if since, isInserted := c.InsertedSince(t); isInserted {
		return since
	}
	return c.Since(NameHash(t.Full("")), false)
}
