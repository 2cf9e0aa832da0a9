package graph

import "slices"

// ErasureRisks says what a needless delete from a node of a table can harm. An erasure sends such
// deletes, because an earlier build may have sent a row that this one leaves out.
type ErasureRisks struct {
	// SharesOutput is set if another sink writes an output too, and may have a right row of the key.
	SharesOutput bool
	// CountsJoins is set if a join downstream would send its row again, to a stream of its updates.
	CountsJoins bool
	// Outputs are the user's topics that would learn the key of the row.
	Outputs []string
}

// ErasureRisksOf returns the risks downstream of a node.
func (g *Graph) ErasureRisksOf(from *Node) (risks ErasureRisks) {
	f := NewFlow(Parents|Repartitions, g.Subs...)
	seesRepeatedRows := func(n *Node) bool {
		isOperator := f.Input[n] == nil && f.Output[n] == nil
		return n.DropsDeletes || n.ShowsChanges || n.Sends == Events && isOperator
	}
	for _, n := range f.Downstream(nil, from)[1:] {
		if out := f.Output[n]; out != nil && !out.Repartition {
			risks.SharesOutput = risks.SharesOutput || f.hasOtherSink(out, n)
		}
		if n.joinsTables() && slices.ContainsFunc(f.Downstream(nil, n), seesRepeatedRows) {
			risks.CountsJoins = true
		}
	}
	for _, out := range f.userOutputs(f.Downstream(f.sendsOtherRows, from)) {
		risks.Outputs = append(risks.Outputs, out.Name)
	}
	return risks
}

// ErasedOutput is a user's topic downstream of a filter or a join that an erasure passes.
type ErasedOutput struct {
	Topic string
	// HasOtherKeys is set if the topic has the keys of groups, or of rows that refer to the key.
	HasOtherKeys bool
	// IsShared is set if a sink that the erasure does not reach writes the topic too.
	IsShared bool
}

// ErasedOutputs returns those of an erasure from some stores. isMember is set if the key leaves the
// groups in these stores. Topics that records choose are left out.
func (g *Graph) ErasedOutputs(stores []string, isMember bool) (all []ErasedOutput) {
	f := NewFlow(Parents|Repartitions, g.Subs...)
	var first []*Node
	for _, store := range stores {
		for _, n := range f.Writers[store] {
			first = append(first, f.After[n]...)
		}
	}
	reached, withKey := f.Downstream(nil, first...), f.Downstream(f.sendsOtherRows, first...)
	choosers := slices.DeleteFunc(slices.Clone(reached), func(n *Node) bool { return !f.choosesRows(n) })
	for _, out := range f.userOutputs(f.Downstream(f.sendsOtherRows, choosers...)) {
		if !out.Dynamic {
			all = append(all, ErasedOutput{Topic: out.Name, HasOtherKeys: isMember || !slices.Contains(withKey, out.Node),
				IsShared: f.hasOtherSink(out, reached...)})
		}
	}
	return all
}

func (n *Node) joinsTables() bool {
	return n.Sends == Updates && (len(n.Lookups) > 0 || n.Foreign != nil)
}

// choosesRows reports whether a node is a join of tables, or a table's filter.
func (f *Flow) choosesRows(n *Node) bool {
	isOperator := f.Input[n] == nil && f.Output[n] == nil
	return n.joinsTables() || isOperator && n.Sends == Updates && n.IsRowByRow && !n.OnlyMaps && !n.ComparesRows
}

// sendsOtherRows reports whether a node turns the update of a row into updates of other rows: of
// its groups, or of the rows that have it as their foreign key.
func (f *Flow) sendsOtherRows(n *Node) bool {
	for _, sink := range f.After[n] {
		for _, source := range f.After[sink] {
			if join := source.Foreign; join != nil && source == join.Responses {
				return !slices.Contains(f.Downstream(nil, join.Subscriptions), n)
			}
		}
	}
	return n.GroupsRows
}

func (f *Flow) userOutputs(nodes []*Node) (all []*Output) {
	for _, n := range nodes {
		if out := f.Output[n]; out != nil && !out.Repartition {
			all = append(all, out)
		}
	}
	return all
}

// hasOtherSink reports whether a node other than some writes the topic of an output.
func (f *Flow) hasOtherSink(out *Output, except ...*Node) bool {
	return slices.ContainsFunc(f.Nodes, func(n *Node) bool {
		return f.Output[n] != nil && f.Output[n].Topic == out.Topic && !slices.Contains(except, n)
	})
}
