package migrate

import (
	"context"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// unreadIn returns what the tasks have yet to read in the old partitions of an input.
func unreadIn(ctx context.Context, starts *upgrade.Starts, in *savepoint.Position) (all []places.Unread, _ error) {
	for p := range in.Was {
		u, err := unreadAt(ctx, starts, in, p)
		if err != nil {
			return nil, err
		}
		all = append(all, u)
	}
	return all, nil
}

// unreadAt returns what a task has yet to read in a partition, also if it has not committed.
func unreadAt(ctx context.Context, starts *upgrade.Starts, in *savepoint.Position, p int32) (places.Unread, error) {
	at, err := starts.Input(ctx, in.Sub, in.Input, p)
	if err != nil {
		return places.Unread{}, err
	}
	saved, marks := in.Saved.Partitions[p], at.Meta.Marked()
	if in.Input.Load != graph.LoadsNothing {
		marks.LoadEnd = meta.Some(at.Meta.LoadEnd(p, saved.End))
	}
	r := changelog.Range{Topic: in.Topic, Partition: p, From: max(at.Next, saved.Start), End: saved.End}
	return places.Unread{Range: r, Input: in.Input, Marks: marks}, nil
}

// finishLoad raises the limits of a table with LoadFirst to the end of its load. Otherwise the
// records in repartition topics would be joined without those rows.
func (x *CatchUp) finishLoad(ctx context.Context, starts *upgrade.Starts, in *savepoint.Position) error {
	if in.Input.Load != graph.LoadsAll {
		return nil
	}
	unread, err := unreadIn(ctx, starts, in)
	for _, u := range unread {
		end := u.Marks.LoadEnd.Or(-1)
		x.Until[u.Topic][u.Partition] = max(x.Until[u.Topic][u.Partition], min(end, u.End))
	}
	return err
}
