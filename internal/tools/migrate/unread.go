package migrate

import (
	"context"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// unreadOf returns what the tasks have yet to read in the old partitions of an input. A task that
// has never committed gets the start position and the load that it will choose when it opens.
func unreadOf(ctx context.Context, c *cluster.Cluster, in *savepoint.Position) (all []places.Unread, err error) {
	var offsets []meta.Committed
	for p := range in.Partitions {
		offsets = append(offsets, in.Saved.Committed(p))
	}
	first, loaded := meta.FirstCount(in.Partitions, offsets, nil), meta.LoadedCount(offsets)
	hasStart := in.Input.Start != graph.Start{} && !in.Input.IsMatch()
	for p := range in.Was {
		saved, m := in.Saved.Partitions[p], offsets[p].Meta
		r := changelog.Range{Topic: in.Topic, Partition: p, From: max(saved.Next, saved.Start), End: saved.End}
		if hasStart && saved.Next < 0 && p < first {
			r.From, err = c.Beginning(ctx, in.Topic, p, in.Input.Start)
			if err != nil {
				return nil, err
			}
		}
		marks := m.Marked()
		if in.Input.Load != graph.LoadsNothing {
			m.Source.LoadedCount = meta.Some(int64(loaded))
			marks.LoadEnd = meta.Some(m.LoadEnd(p, saved.End))
		}
		all = append(all, places.Unread{Range: r, Input: in.Input, Marks: marks})
	}
	return all, nil
}

// finishLoad raises the limits of a table with LoadFirst to the end of its load. Otherwise the
// records in repartition topics would be joined without those rows.
func (x *CatchUp) finishLoad(ctx context.Context, c *cluster.Cluster, in *savepoint.Position) error {
	if in.Input.Load != graph.LoadsAll {
		return nil
	}
	unread, err := unreadOf(ctx, c, in)
	for _, u := range unread {
		end := u.Marks.LoadEnd.Or(-1)
		x.Until[u.Topic][u.Partition] = max(x.Until[u.Topic][u.Partition], min(end, u.End))
	}
	return err
}
