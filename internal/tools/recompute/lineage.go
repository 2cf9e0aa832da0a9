package recompute

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// lineage says what the results of a node depend on: records, and the rows that it looks up.
type lineage struct {
	*graph.Flow
	nodes []*graph.Node // those of interest, and all upstream
	// lastValues has the outputs of events of which only the last value of each key counts.
	lastValues []string
}

// newLineage takes the nodes of interest. Without any, all are.
func newLineage(g *graph.Graph, ends ...*graph.Node) *lineage {
	f := graph.NewFlow(graph.Parents|graph.Repartitions|graph.SharedStores, g.Subs...)
	if len(ends) == 0 {
		return &lineage{Flow: f, nodes: f.Nodes}
	}
	return &lineage{Flow: f, nodes: f.Upstream(nil, ends...)}
}

// countsEachRecord reports whether each record of a source counts for the results of interest.
func (f *lineage) countsEachRecord(source *graph.Node) bool {
	return f.HistoryNeeded(source, f.nodes...) == graph.EachRecord
}

// needsEarlier reports whether the compaction of a source can change the results of some nodes.
func (f *lineage) needsEarlier(source *graph.Node, ends []*graph.Node) bool {
	return f.countsEachRecord(source) || f.choosesRows(source, ends)
}

// choosesRows reports whether a table on the way to some nodes, or what they make of its updates,
// may have rows from any earlier record of a source. No time bounds which these are.
func (f *lineage) choosesRows(source *graph.Node, ends []*graph.Node) bool {
	needs := f.Histories(source)
	return slices.ContainsFunc(f.Upstream(nil, ends...), func(n *graph.Node) bool {
		if needs[n] < graph.LastChosen || needs[n] == graph.EachRecord {
			return false
		}
		isKept := n.WrittenStore != "" || f.Output[n] != nil && !f.Output[n].Repartition
		isOfTable := slices.ContainsFunc(f.Upstream(nil, n), (*graph.Node).SendsUpdates) ||
			f.Output[n] != nil && slices.Contains(f.lastValues, f.Output[n].Name)
		return n.ReplacesRows || isKept && isOfTable && slices.Contains(ends, n)
	})
}

// tableOf returns the nodes from which a join has its rows.
func (f *lineage) tableOf(join *graph.Node) []*graph.Node {
	var writers []*graph.Node
	for _, store := range join.Lookups {
		writers = append(writers, f.Writers[store]...)
	}
	return f.Upstream(nil, writers...)
}

// isJoined reports whether a stream looks up rows that come from a source.
func (f *lineage) isJoined(source *graph.Node) bool {
	return slices.ContainsFunc(f.Nodes, func(n *graph.Node) bool {
		return n.LooksUpRows && slices.Contains(f.tableOf(n), source)
	})
}

// graceOf returns the grace of a node's operator. Only one of its nodes declares it.
func (f *lineage) graceOf(n *graph.Node) int64 {
	grace := n.Grace
	for _, store := range n.Together {
		for _, writer := range f.Writers[store] {
			grace = max(grace, writer.Grace)
		}
	}
	return grace
}

// closingOf returns the first stream time at which a node with a timed store no longer takes a
// record of some time.
func (f *lineage) closingOf(n *graph.Node, at int64) int64 {
	const far = 1 << 62
	for _, d := range f.Sub[n].Stores {
		isOwn := d.Name == n.WrittenStore || slices.Contains(n.Together, d.Name)
		if !isOwn || d.IsLost == nil || !d.IsLost(at, far) {
			continue
		}
		open := at
		for step := int64(far / 2); step > 0; step /= 2 {
			if !d.IsLost(at, open+step) {
				open += step
			}
		}
		return open + 1
	}
	d := f.StoreOf(n)
	if d.Ends != nil {
		return span.Add(d.Ends(at), f.graceOf(n)+1)
	}
	return span.Add(at+1, d.Retention)
}
