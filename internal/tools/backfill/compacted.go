package backfill

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// The last records of a compacted input give the right rows, so recompute.Reach has no limit for a
// table. But the updates on the way to these rows differ. So may the events that are made of them,
// and a table that is made of such events. Whether they do is up to the user's functions, which may
// ignore the old row, or keep every event. A refusal could therefore stop a right backfill, and the
// command only warns.

// noteCompactedInputs names the topics whose compaction may change each store and output. It goes
// by their settings, and sends no request.
func (p *Plan) noteCompactedInputs() {
	for i, s := range p.scope.replaced() {
		p.Stores[i].CompactedInputs = p.compactedBefore(p.scope.choosersOfRows(s.nodes))
	}
	for _, out := range p.outputs {
		nodes := p.scope.choosersOfRows(out.sinks)
		if out.HasEvents {
			nodes = append(nodes, filter(p.scope.sameRecords(out.sinks), usesOtherRows)...)
		}
		out.CompactedInputs = p.compactedBefore(nodes)
	}
}

// compactedBefore returns the inputs upstream of some nodes that may be compacted.
func (p *Plan) compactedBefore(nodes []*graph.Node) (topics []string) {
	for _, n := range p.scope.sameRecords(nodes) {
		in := p.scope.Input[n]
		if in != nil && !in.IsInternal() && p.job.Settings(in.Name).MayCompact() {
			topics = appendNew(topics, in.Name)
		}
	}
	return topics
}

// sameRecords returns some nodes, and those whose records reach them. It stops where each record
// counts, because recompute.Reach follows compaction from there.
func (s *scope) sameRecords(nodes []*graph.Node) []*graph.Node {
	stops := func(n *graph.Node) bool { return recompute.TakesEvents(n) || n.IsProcessor }
	return s.records.Upstream(stops, nodes...)
}

// usesOtherRows reports whether the result for an update of a table depends on the old row, or on
// how far other rows have got. Filters and maps only have fewer results after compaction.
func usesOtherRows(n *graph.Node) bool {
	combinesRows := sendsUpdates(n) && n.Order != graph.AnyOrder && !n.ReplacesRows
	return n.ShowsChanges || n.ComparesRows || combinesRows
}

// choosersOfRows returns the nodes before each ToTable upstream of some ends, at which the last
// record of a key need not give the last row. It may be left out, get another key, or show the old
// row.
func (s *scope) choosersOfRows(ends []*graph.Node) []*graph.Node {
	isToTable := func(n *graph.Node) bool { return n.ReplacesRows && !n.NeedsWholeTopic }
	chooses := func(n *graph.Node) bool {
		mayLeaveOut := n.Filters || n.Splits || n.SendsSeveral || n.DropsDeletes
		return mayLeaveOut || n.Keys != graph.SameKeys || n.ShowsChanges
	}
	return filter(s.sameRecords(filter(s.sameRecords(ends), isToTable)), chooses)
}
