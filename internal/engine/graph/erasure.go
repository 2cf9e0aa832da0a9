package graph

import "slices"

// ErasureRisks says what a needless delete from a node of a table can harm. An erasure sends such
// deletes, because an earlier build may have sent a row that this one leaves out.
type ErasureRisks struct {
	// SharesOutput is set if another sink writes an output too, and may have a right row of the key.
	SharesOutput bool
	// CountsJoins is set if a join downstream would send its row again, to a stream of its updates.
	CountsJoins bool
}

// ErasureRisksOf returns the risks downstream of a node.
func (g *Graph) ErasureRisksOf(from *Node) (risks ErasureRisks) {
	f := NewFlow(Parents|Repartitions, g.Subs...)
	takesEachUpdate := func(n *Node) bool {
		isOperator := f.Input[n] == nil && f.Output[n] == nil
		return n.DropsDeletes || n.ShowsChanges || n.Sends == Events && isOperator
	}
	for _, n := range f.Downstream(nil, from)[1:] {
		if out := f.Output[n]; out != nil && !out.Repartition {
			isOtherSink := func(m *Node) bool { return m != n && f.Output[m] != nil && f.Output[m].Topic == out.Topic }
			risks.SharesOutput = risks.SharesOutput || slices.ContainsFunc(f.Nodes, isOtherSink)
		}
		joinsTables := n.Sends == Updates && (len(n.Lookups) > 0 || n.Foreign != nil)
		if joinsTables && slices.ContainsFunc(f.Downstream(nil, n), takesEachUpdate) {
			risks.CountsJoins = true
		}
	}
	return risks
}
