package upgrade

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// formerInputs returns Result.FormerInputs.
func (r *comparison) formerInputs(group []Offset) map[string][]uint32 {
	found := make(map[string][]uint32)
	flow := graph.NewFlow(graph.Parents, r.graph.Subs...)
	for _, table := range flow.Nodes {
		if table.RowKeys == nil {
			continue
		}
		d, s := flow.StoreOf(table), flow.Sub[table]
		present, hasPattern := r.topicsThatFeed(s, slices.Index(s.Stores, d))
		if hasPattern {
			continue
		}
		for _, o := range group {
			if o.Meta.Part(meta.NameHash(d.Full())) == nil {
				continue
			}
			for _, name := range append(o.Meta.RemovedInputs(), meta.NameHash(o.Topic)) {
				if !slices.Contains(present, name) && !slices.Contains(found[d.Name], name) {
					found[d.Name] = append(found[d.Name], name)
				}
			}
		}
	}
	return found
}

// topicsThatFeed returns the NameHash of each input of a store, and of the topic that it sorts.
func (r *comparison) topicsThatFeed(s *graph.Sub, slot int) (names []uint32, hasPattern bool) {
	for _, in := range s.Inputs {
		for ; in != nil && (in.SortedBy != nil || in.Feeds(slot)); in = in.Sorts {
			names, hasPattern = append(names, meta.NameHash(in.Full(r.app))), hasPattern || in.Pattern != nil
		}
	}
	return names, hasPattern
}
