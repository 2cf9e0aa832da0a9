package savepoint

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// A deploy can insert a Repartition between a stream and its stores. Until their tasks commit, only
// the offsets of the stream list these stores.

// inputBeforeRepartition is formerInput for a stream. The build that has written the state no
// longer fits the grown input, so only the one with the Repartition can restore it.
func (p *Plan) inputBeforeRepartition(sub *graph.Sub, in *graph.Input) (*Topic, int32) {
	feeders := inputsFeeding(p.Client.Graph, in.Topic)
	if len(feeders) != 1 || feeders[0].IsInternal() {
		return nil, 0
	}
	former, was := p.Savepoint.Source(sub, feeders[0])
	lists := func(part string) bool {
		isListed := func(c meta.Committed) bool { return c.Meta.Part(meta.NameHash(part)) != nil }
		return slices.ContainsFunc(former.offsets(), isListed)
	}
	hasFedStores := slices.ContainsFunc(in.Stores, func(slot int) bool { return lists(sub.Stores[slot].Full()) })
	// Once the writer has committed, its clocks could make the records in flight late.
	if !hasFedStores || lists(in.Full("")) {
		return nil, 0
	}
	return former, was
}

// inputsFeeding returns the inputs whose records reach a topic within their own task.
func inputsFeeding(g *graph.Graph, topic graph.Topic) (all []*graph.Input) {
	for _, sub := range g.Subs {
		out := slices.IndexFunc(sub.Outputs, func(o *graph.Output) bool { return o.Topic == topic })
		for _, in := range sub.Inputs {
			if out >= 0 && (in.Outputs == nil || slices.Contains(in.Outputs, out)) {
				all = append(all, in)
			}
		}
	}
	return all
}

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
