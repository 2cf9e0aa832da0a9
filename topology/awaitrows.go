package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
)

// awaitRows makes the streams of joins wait for the rows of Repartitioned tables.
func (b *Builder) awaitRows(g *engine.Graph) {
	inputs := make(map[*engine.Node]*engine.Input)
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			inputs[in.Node] = in
		}
	}
	for _, n := range b.nodes {
		if n.joinedTable == nil {
			continue
		}
		tables := n.joinedTable.sources()
		for _, table := range tables {
			for _, stream := range n.sources() {
				if table.origin != nil && !slices.Contains(tables, stream) {
					inputs[stream.run].AwaitsRows, inputs[table.run].AwaitedOrigin = true, inputs[table.origin.run]
				}
			}
		}
	}
	for _, in := range inputs {
		in.AwaitsRows = in.AwaitsRows && in.AwaitedOrigin == nil // it would wait for itself
	}
}
