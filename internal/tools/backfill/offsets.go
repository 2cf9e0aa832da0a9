package backfill

import (
	"maps"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// newOffsets returns the offsets of all inputs, with the metadata that fits the new rows.
func (x *execution) newOffsets(at recompute.Position) (all []cluster.Offset, _ error) {
	complete := x.completeTopics(at)
	for t := range x.run.Tasks {
		recomputed, err := metadataOf(t)
		if err != nil {
			return nil, err
		}
		for _, i := range t.Inputs {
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
			x.adopt(&m, &recomputed[i], t.Sub)
			o.Metadata = m.Encode()
			written, err := meta.DecodeMeta(o.Metadata)
			lacksTimes := written.Marks != nil && written.Marks.LacksTimes
			if err != nil || lacksTimes || len(o.Metadata) > meta.MaxMeta {
				return nil, savepoint.Refuse("the offsets of %s have no room for the clocks of so many stores; %s",
					o.Topic, useDualRun)
			}
			all = append(all, o)
		}
	}
	return all, nil
}

// adopt gives the metadata of an offset what the recomputation has for the replaced stores.
func (x *execution) adopt(m, recomputed *meta.Meta, sub *graph.Sub) {
	if m.Clocks == nil {
		m.Clocks = make(map[string]int64)
	}
	for _, s := range x.scope.replaced() {
		part, own := partOf(m, s.Decl), partOf(recomputed, s.Decl)
		if part == nil || own == nil {
			continue
		}
		m.Clocks[meta.BackfillClock(s.Decl)] = x.stamp
		part.Since = x.since
		if s.MayLag { // its rows name the Since with which they were written
			part.Since = own.Since
		}
		for i, at := range own.Clocks {
			part.Clocks[i] = max(part.Clocks[i], at)
		}
		if sent := clocks(part.Clocks).sent(); sent >= 0 && m.Sent != nil {
			m.Sent[s.Name] = sent
		}
	}
	// The new rows may be open windows. Tasks downstream must wait until the owner has looked.
	for _, out := range sub.Outputs {
		hold := meta.HoldOf + out.Full("")
		if _, ok := m.Marks.Time(hold); ok && slices.Contains(x.scope.downstream, out.Node) {
			m.Marks.Set(hold, -1)
		}
	}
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
