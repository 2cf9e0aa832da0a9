package backfill

import (
	"context"
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// newOffsets returns the offsets of all inputs, with the metadata that fits the new rows.
func (x *execution) newOffsets(ctx context.Context, at recompute.Position) (all []cluster.Offset, _ error) {
	complete := x.completeTopics(at)
	for t := range x.run.Tasks {
		recomputed := recompute.MetadataOf(t)
		for _, i := range t.Started {
			o := x.lease.Offsets.At(t.Sub.Inputs[i].Full(x.c.Application), t.Partition)
			if !o.Known || !overlap(t.Sub.Nodes, x.scope.upstream) {
				continue
			}
			m, err := meta.DecodeMeta(o.Metadata) // a copy
			if err != nil {
				return nil, err
			}
			for _, topic := range complete {
				if part := m.Part(meta.NameHash(topic.Full(""))); part != nil {
					part.Since = -1
				}
			}
			o.Metadata = m.Backfilled(x.replacedIn(t.Sub, &recomputed[i])).Encode()
			written, err := meta.DecodeMeta(o.Metadata)
			if err != nil || written.Marked().LacksTimes || len(o.Metadata) > meta.MaxMeta {
				return nil, x.refuseForRebuild(ctx, "the offsets of %s have no room for the clocks of so many stores", o.Topic)
			}
			all = append(all, o)
		}
	}
	return all, nil
}

// replacedIn returns what the recomputation of an offset has for the replaced stores.
func (x *execution) replacedIn(sub *graph.Sub, recomputed *meta.Meta) meta.Backfill {
	by := meta.Backfill{Stamp: x.stamp}
	for i, s := range x.scope.replaced() {
		own := partOf(recomputed, s.Decl)
		if own == nil {
			continue
		}
		filled := meta.Filled{Decl: s.Decl, Since: x.Stores[i].newSince(x.since), Clocks: own.Clocks, Open: own.Open}
		if s.MayLag { // its rows name the Since with which they were written
			filled.Since = own.Since
		}
		by.Stores = append(by.Stores, filled)
	}
	for _, out := range sub.Outputs {
		if slices.Contains(x.scope.downstream, out.Node) {
			by.Outputs = append(by.Outputs, out)
		}
		if x.scope.feedsReplaced(out.Node) {
			by.Contributions = append(by.Contributions, filter(sub.Stores, func(d *state.Decl) bool {
				return d.Layout.HasContributions && slices.Contains(out.Node.Together, d.Name)
			})...)
		}
	}
	return by
}

// feedsReplaced reports whether one of the first stores downstream of a node is replaced.
func (s *scope) feedsReplaced(n *graph.Node) bool {
	return overlap(s.records.Downstream(func(m *graph.Node) bool { return m.WrittenStore != "" }, n), s.writers)
}

// completeTopics returns the repartition topics whose late start no longer matters: all stores
// downstream are backfilled.
func (x *execution) completeTopics(at recompute.Position) (all []graph.Topic) {
	s, offsets := x.scope, slices.Collect(maps.Values(at))
	isShort := func(n *graph.Node) bool {
		return n.WrittenStore != "" && !slices.Contains(s.writers, n) && !meta.IsBackfilled(s.StoreOf(n), offsets)
	}
	for _, n := range s.upstream {
		out := s.Output[n]
		if out != nil && out.Repartition && !slices.ContainsFunc(s.Downstream(nil, n), isShort) {
			all = append(all, out.Topic)
		}
	}
	return all
}
