package places

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// A tombstone after a backdated row goes at an estimate if it is part of an import, and at its
// timestamp otherwise. The other inputs of its task decide: see internal/engine/order/tombstone.go.
// A command that stops sources at a place must decide in the same way. Otherwise it lets a task
// delete a row, and leaves earlier records for later.

// partners are the other sources whose records reach the tasks of a table.
type partners []partner

// partner has the times of two places in a partition.
type partner struct {
	reached int64 // of the last record that was taken
	next    int64 // of the first unread one
}

// showImport reports whether a tombstone in doubt goes at its estimate.
func (all partners) showImport(turn *order.Turn) bool {
	return slices.ContainsFunc(all, func(p partner) bool {
		return !turn.IsLeftBehind(p.reached) && turn.IsDueBefore(max(p.next, turn.Time))
	})
}

// Relate tells each table among some sources how far the others have come. Scan then gives its
// tombstones the places that a task would give them.
func (r Reader) Relate(ctx context.Context, sources []Unread) error {
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, r.Cluster.Graph.Subs...)
	known := make(map[int]partner) // by index in sources, so that each is read once
	for i := range sources {
		table := &sources[i]
		sub := flow.Sub[table.Input.Node]
		if !input.WeighsOrderedTombstones(sub, table.Input) {
			continue
		}
		upstream := flow.Upstream(nil, sub.Nodes...)
		var found partners
		for k, other := range sources {
			if other.Topic == table.Topic || !slices.Contains(upstream, other.Input.Node) {
				continue
			}
			if _, isKnown := known[k]; !isKnown {
				next, err := r.First(ctx, sources[k:k+1])
				if err != nil {
					return err
				}
				known[k] = partner{reached: other.source().Time, next: next}
			}
			found = append(found, known[k])
		}
		table.partners = found
	}
	return nil
}
