package migrate

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// level lets the sources of an ordered topology go on to the latest place before any of their
// limits. A pause at offsets passes the frontier, so other limits would change results. It returns
// the topics whose limits it has set.
func (x *CatchUp) level(ctx context.Context, r places.Reader, starts *upgrade.Starts, m *savepoint.Manifest) (
	map[string]bool, error) {
	g, levelled := r.Cluster.Graph, make(map[string]bool)
	inputs := inputsOf(g, m)
	if !g.IsOrdered {
		return levelled, nil
	}
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, g.Subs...)
	var sorting []*graph.Node // a pause has only one place for all of them
	for _, in := range g.Inputs() {
		if in.HasUnsorted {
			sorting = append(sorting, in.Node)
		}
	}
	neighbours := func(n *graph.Node) []*graph.Node {
		if slices.Contains(sorting, n) {
			return slices.Concat(flow.Before[n], flow.Sub[n].Nodes, sorting)
		}
		return slices.Concat(flow.Before[n], flow.After[n], flow.Sub[n].Nodes)
	}
	for _, first := range inputs {
		// Sources that never meet may have unrelated times.
		connected := graph.Walk(neighbours, first.Input.Node)
		var members []*savepoint.Position
		var group []places.Unread
		for _, in := range inputs {
			if levelled[in.Topic] || !g.IsSource(in.Input) || !slices.Contains(connected, in.Input.Node) {
				continue
			}
			levelled[in.Topic] = true
			unread, err := unreadIn(ctx, starts, in)
			if err != nil {
				return nil, err
			}
			members, group = append(members, in), append(group, unread...)
		}
		sorts := len(group) > 0 && len(sorting) > 0 && slices.Contains(connected, sorting[0])
		reached := int64(order.Beginning)
		if sorts {
			reached = latestSorted(g, m)
		}
		reached, latest, err := x.levelGroup(ctx, r, group, reached)
		if err == nil && sorts && latest > reached {
			err = checkNewPartitions(ctx, r, starts, members, latest)
		}
		if err != nil {
			return nil, err
		}
		if sorts {
			x.Place = &latest
		}
	}
	return levelled, nil
}

// checkNewPartitions refuses to go on to a place that is later than a record in a new partition of
// a sorted source. The instance cannot read that, and it would come too late after the restore.
func checkNewPartitions(ctx context.Context, r places.Reader, starts *upgrade.Starts, sources []*savepoint.Position,
	place int64) error {
	for _, in := range sources {
		for p := in.Was; in.Input.Disorder > 0 && p < in.Partitions; p++ {
			u, err := unreadAt(ctx, starts, in, p)
			if err != nil {
				return err
			}
			offset, isFound, err := r.FindBefore(ctx, u, place)
			if err != nil {
				return err
			}
			if isFound {
				return savepoint.Refuse("%s is in a new partition, and earlier than unread records of a topic in log "+
					"order, so it would come too late; leave the catch-up out, and read the inputs through repartition "+
					"topics (docs/rescaling.md#a-count-that-is-not-a-multiple)", current.RecordName(in.Topic, p, offset))
			}
		}
	}
	return nil
}

// latestSorted returns the latest place that was taken of the topics that sort sources.
func latestSorted(g *graph.Graph, m *savepoint.Manifest) int64 {
	latest := int64(order.Beginning)
	for _, sub := range g.Subs {
		for _, in := range sub.Inputs {
			t, _ := m.Source(sub, in)
			for p := int32(0); in.HasUnsorted && p < t.Count(); p++ {
				latest = max(latest, new(t.Committed(p).Meta).Marked().Order.Place.Or(order.Beginning))
			}
		}
	}
	return latest
}

// levelGroup takes the sources to a common place, latest. reached is the latest place that is taken
// already, and no earlier than sorted.
func (x *CatchUp) levelGroup(ctx context.Context, r places.Reader, group []places.Unread, sorted int64) (
	reached, latest int64, _ error) {
	reached, latest = sorted, sorted
	for _, u := range group {
		// The new partitions of a sorted source may have earlier records than its backlog. So that waits
		// in the topic that sorts it, and the restore moves it.
		if u.Input.Disorder > 0 && len(x.Counts) > 0 {
			continue
		}
		if taken, ok := u.Marks.Order.Place.Get(); ok {
			reached, latest = max(reached, taken), max(latest, taken)
		}
		u.End = x.Until[u.Topic][u.Partition]
		err := r.Scan(ctx, u, func(_, place int64) bool {
			latest = max(latest, place)
			return true
		})
		if err != nil {
			return 0, 0, err
		}
	}
	for _, u := range group {
		limits, last := x.Until[u.Topic], latest+u.Input.Disorder
		err := r.Scan(ctx, u, func(offset, place int64) bool {
			if place <= last {
				limits[u.Partition] = max(limits[u.Partition], offset+1)
			}
			return place <= last
		})
		if err != nil {
			return 0, 0, err
		}
	}
	return reached, latest, nil
}
