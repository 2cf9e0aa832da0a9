package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// captured is the value serde of package debezium, which repartitions rows without being asked to.
type captured interface {
	CapturesRows()
	IsSnapshot(change any) bool
}

// awaitedOrigins returns the sources before a repartition topic for whose rows a stream waits.
func (n *node) awaitedOrigins() []*node {
	if n.from == nil {
		return nil
	}
	return slices.DeleteFunc(n.from.sources(), func(src *node) bool { return src != n.origin && !src.isCaptured })
}

// awaitRows makes the streams of joins wait for the rows of Repartitioned and Debezium tables.
func (b *Builder) awaitRows(g *graph.Graph) {
	inputs := inputsByNode(g)
	for _, n := range b.nodes {
		if n.joinedTable == nil {
			continue
		}
		tables := n.joinedTable.sources()
		for _, table := range tables {
			var origins []*graph.Input
			for _, src := range table.awaitedOrigins() {
				origins = append(origins, inputs[src.run])
			}
			for _, stream := range n.sources() {
				if origins != nil && !slices.Contains(tables, stream) {
					inputs[stream.run].AwaitsRows, inputs[table.run].AwaitedOrigins = true, origins
				}
			}
		}
	}
	for _, in := range inputs {
		for _, origin := range in.AwaitedOrigins {
			in.AwaitsRows, origin.AwaitsRows = false, false // they would wait for themselves
		}
	}
}
