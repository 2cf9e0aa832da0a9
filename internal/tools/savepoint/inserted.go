package savepoint

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// checkInserted refuses a state in which the writer of an inserted Repartition has committed, and
// a reader has not. The reader's stores would look removed, and be missing in the savepoint.
func (m *Manifest) checkInserted(g *graph.Graph) error {
	for _, sub := range g.Subs {
		for _, in := range sub.Inputs {
			t := m.Topic(in.Full(m.Application))
			for partition, c := range t.offsets() {
				if in.Repartition && c.Next < 0 && m.hasWriterLeftStores(sub, in, int32(partition)) {
					return Refuse("a deploy has added %s, and task %s has yet to read it; run this build until it is "+
						"ready, and try again", t.Name, sub.TaskID(int32(partition)))
				}
			}
		}
	}
	return nil
}

// hasWriterLeftStores reports whether a task that writes a repartition topic has once had stores
// that are now downstream of it.
func (m *Manifest) hasWriterLeftStores(sub *graph.Sub, in *graph.Input, partition int32) bool {
	return slices.ContainsFunc(m.Topics, func(t *Topic) bool {
		c := t.Committed(partition)
		output := c.Meta.Part(meta.NameHash(in.Full("")))
		isListed := func(slot int) bool { return c.Meta.Part(meta.NameHash(sub.Stores[slot].Full())) != nil }
		return output != nil && !c.Behind(output) && slices.ContainsFunc(in.Stores, isListed)
	})
}
