package migrate

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/engine/upgrade"
	"github.com/kolkstreams/kolk/internal/tools/places"
	"github.com/kolkstreams/kolk/internal/tools/savepoint"
)

// level lets the sources of an Ordered topology go on to the latest place before any of their
// limits. A pause at offsets passes the frontier, so other limits would change results. It returns
// the topics whose limits it has set.
func (x *CatchUp) level(ctx context.Context, r places.Reader, starts *upgrade.Starts, inputs []*savepoint.Position) (
	map[string]bool, error) {
	g, levelled := r.Cluster.Graph, make(map[string]bool)
	if !g.IsOrdered {
		return levelled, nil
	}
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, g.Subs...)
	neighbours := func(n *graph.Node) []*graph.Node {
		return slices.Concat(flow.Before[n], flow.After[n], flow.Sub[n].Nodes)
	}
	for _, first := range inputs {
		// Sources that never meet may have unrelated times.
		connected := graph.Walk(neighbours, first.Input.Node)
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
			group = append(group, unread...)
		}
		if err := x.levelGroup(ctx, r, group); err != nil {
			return nil, err
		}
	}
	return levelled, nil
}

func (x *CatchUp) levelGroup(ctx context.Context, r places.Reader, group []places.Unread) error {
	group, err := r.WithOtherInputs(ctx, group)
	if err != nil {
		return err
	}
	latest := int64(order.Beginning)
	for _, u := range group {
		if taken, ok := u.Marks.Order.Place.Get(); ok {
			latest = max(latest, taken)
		}
		u.End = x.Until[u.Topic][u.Partition]
		err := r.Scan(ctx, u, func(_, place int64) bool {
			latest = max(latest, place)
			return true
		})
		if err != nil {
			return err
		}
	}
	for _, u := range group {
		limits := x.Until[u.Topic]
		err := r.Scan(ctx, u, func(offset, place int64) bool {
			if place <= latest {
				limits[u.Partition] = max(limits[u.Partition], offset+1)
			}
			return place <= latest
		})
		if err != nil {
			return err
		}
	}
	return nil
}
