package backfill

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// The last records of a compacted input give the right rows, so recompute.Reach has no limit for a
// table. But the updates on the way to these rows differ, and so may the events that are made of
// them. Whether they do is up to the user's function, which may ignore the old row. A refusal could
// therefore stop a right backfill, and the command only warns.

// compactedInputsOf returns the topics whose compaction may change the past events of an output.
// It goes by their settings, and sends no request.
func (p *Plan) compactedInputsOf(out *output) (topics []string) {
	if !out.HasEvents {
		return nil
	}
	for _, n := range p.scope.sourcesOfUpdates(out.sinks) {
		in := p.scope.Input[n]
		if in != nil && !in.IsInternal() && p.job.Settings(in.Name).MayCompact() {
			topics = appendNew(topics, in.Name)
		}
	}
	return topics
}

// usesOtherRows reports whether the result for an update of a table depends on the old row, or on
// how far other rows have got. Filters and maps only have fewer results after compaction.
func usesOtherRows(n *graph.Node) bool {
	combinesRows := sendsUpdates(n) && n.Order != graph.AnyOrder && !n.ReplacesRows
	return n.ShowsChanges || n.ComparesRows || combinesRows
}

// sourcesOfUpdates returns the nodes whose records reach some sinks through such a node. It stops
// where each record counts, because recompute.Reach follows compaction from there.
func (s *scope) sourcesOfUpdates(sinks []*graph.Node) []*graph.Node {
	stops := func(n *graph.Node) bool { return recompute.TakesEvents(n) || n.IsProcessor }
	return s.records.Upstream(stops, filter(s.records.Upstream(stops, sinks...), usesOtherRows)...)
}
