package savepoint

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// If an input grows from 4 to 6 partitions under traffic, its unread records fit neither 4 nor any
// multiple. Only a repartition topic takes them to their state. A start must refuse a new
// Topic.Repartitioned, which may send keys away from their rows. A restore reads every row, so it
// can prove that this does not happen.
//
// A sorting topic that the savepoint lacks also stands for its former input, but moves no key.

// formerInput returns the saved topic that a sub-topology has read directly, and now reads through
// in, with the partition count of its state. It returns nil for all other inputs.
func (m *Manifest) formerInput(g *graph.Graph, sub *graph.Sub, in *graph.Input) (*Topic, int32) {
	own, _ := m.Source(sub, in)
	if own.HasOffsets() || !in.Repartition {
		return nil, 0
	}
	if in.Sorts != nil && own == nil {
		return m.Source(sub, in.Sorts)
	}
	if origin := originOf(g, in); own == nil && origin != "" {
		return m.Source(sub, &graph.Input{Topic: graph.Topic{Name: origin}})
	}
	// The build that has written the state no longer fits the grown input, so only the one with the
	// Repartition can restore it.
	if former := m.Starts(g, nil).InputBefore(sub, in); former != nil {
		return m.Source(sub, former)
	}
	return nil, 0
}

// originOf returns the user's topic whose records are copied to an input, or "".
func originOf(g *graph.Graph, in *graph.Input) string {
	for _, out := range g.Outputs() {
		if serdes := out.Node.Serdes; out.Topic == in.Topic && serdes != nil && serdes.Origin != "" {
			return serdes.Origin
		}
	}
	return ""
}

// isRerouted reports whether the build has put a repartition topic between a grown input and state.
// count returns the present number of partitions of a topic.
func (m *Manifest) isRerouted(g *graph.Graph, sub *graph.Sub, count func(topic string) int32) bool {
	return sub.Stateful() && slices.ContainsFunc(sub.Inputs, func(in *graph.Input) bool {
		former, was := m.formerInput(g, sub, in)
		return was > 0 && count(former.Name) > was
	})
}

func (p *Plan) isRerouted(sub *graph.Sub) bool {
	return p.Savepoint.isRerouted(p.Client.Graph, sub, p.Client.Topics.Count)
}

// isNewlySorted reports whether an input is a sorting topic that the saved state did not have.
func (m *Manifest) isNewlySorted(g *graph.Graph, sub *graph.Sub, in *graph.Input) bool {
	if in.Sorts == nil {
		return false
	}
	_, was := m.formerInput(g, sub, in)
	return was > 0
}

// inherits reports whether an input takes the count and the clocks of any former input.
func (p *Plan) inherits(sub *graph.Sub, in *graph.Input) bool {
	return in.Repartition && p.isRerouted(sub) || p.Savepoint.isNewlySorted(p.Client.Graph, sub, in)
}

// source is Manifest.Source, except for an input that inherits.
func (p *Plan) source(sub *graph.Sub, in *graph.Input) (*Topic, int32) {
	if former, was := p.Savepoint.formerInput(p.Client.Graph, sub, in); was > 0 && p.inherits(sub, in) {
		return cmp.Or(p.Savepoint.replacedSortingTopic(p.Client.Graph, sub, in), former), was
	}
	return p.Savepoint.Source(sub, in)
}

// replacedSortingTopic returns the saved sorting topic in whose place a sub-topology now reads that
// of Topic.Repartitioned, or nil. Both have the records as their producers wrote them. Its offsets
// have the clocks of the state, and its unread records would otherwise be lost.
func (m *Manifest) replacedSortingTopic(g *graph.Graph, sub *graph.Sub, in *graph.Input) *Topic {
	former, was := m.formerInput(g, sub, in)
	if was == 0 || in.Sorts != nil || former.Name != originOf(g, in) {
		return nil
	}
	return m.sortingTopicOf(former)
}

// sortingTopicOf returns the saved topic to which the tasks have copied an input, or nil.
func (m *Manifest) sortingTopicOf(input *Topic) *Topic {
	for _, c := range input.offsets() {
		if name := c.Meta.Sorting.Topic; name != "" {
			return m.Topic(m.Application + name)
		}
	}
	return nil
}

// sortedInto returns the inputs whose saved sorting topic has the records of a Fill.
func (p *Plan) sortedInto(f *Fill) []*Position {
	return slices.DeleteFunc(slices.Clone(p.Positions), func(x *Position) bool {
		return x.Input.Repartition || f.Saved == nil || p.Savepoint.sortingTopicOf(x.Saved) != f.Saved
	})
}

// committed returns the saved offsets of a task, by input.
func (p *Plan) committed(sub *graph.Sub, partition int32) []meta.Committed {
	all := p.Savepoint.Committed(sub, partition)
	for _, x := range p.Positions {
		if x.Sub == sub && x.inherits {
			all[slices.Index(sub.Inputs, x.Input)] = x.Committed(partition)
		}
	}
	return all
}

// isOnlyRerouted reports whether Repartitioned is all that has changed the saved format of a store.
func (p *Plan) isOnlyRerouted(f *Fill, saved uint64) bool {
	before := *f.Reader
	before.Placement = ""
	return slices.ContainsFunc(p.Feeders(f), func(x *Position) bool { return x.IsRerouted }) &&
		meta.SameFormat(saved, meta.FormatHash(meta.StoreFormat(&before)))
}
