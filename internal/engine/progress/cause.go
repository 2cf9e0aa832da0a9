package progress

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Standing returns the largest time that the task of a partition has committed, in ms, and whether
// it has nothing left to read there.
func (s *Survey) Standing(at TopicPartition) (time int64, isQuiet bool) {
	p := s.partitions[at]
	if p == nil {
		return -1, false
	}
	return p.time, p.isRead || p.End >= 0 && p.Next >= p.End
}

// Holders returns the operators that may have the hold of a cause. A commit stores only the oldest
// hold before a sink, so there may be several.
func (p *Plan) Holders(by Cause) []*graph.Node {
	if by.Topic == "" {
		return []*graph.Node{by.Holder}
	}
	return slices.DeleteFunc(graph.Walk(streamsOf, by.Holder), func(n *graph.Node) bool { return !p.holdsAtCommit(n) })
}

// RegroupsFor reports whether a cause is a window whose results a sub-topology aggregates again.
func (p *Plan) RegroupsFor(by Cause, s *graph.Sub) bool {
	return by.Topic != "" && by.Holder != nil &&
		slices.ContainsFunc(p.flow.After[by.Holder], func(n *graph.Node) bool { return p.flow.Sub[n].ID == s.ID }) &&
		slices.ContainsFunc(graph.Walk(streamsOf, by.Holder), func(n *graph.Node) bool { return n.Regroups })
}

// Delayers returns the operators before a node whose watermarks are behind those of their inputs,
// by a grace, a wait or a window.
func (p *Plan) Delayers(n *graph.Node) []*graph.Node {
	return slices.DeleteFunc(graph.Walk(p.before, p.before(n)...), func(m *graph.Node) bool {
		return m.Earliest == nil || m.Regroups
	})
}
