package topology

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

// A join without a store computes an old value from the old row of one side and the stored row of
// the other. So it must not find a stored row whose update it has yet to get.
//
// Example: rows feeds a cogroup, which is joined with rows. An update of rows must reach the join
// before it reaches the cogroup. Otherwise the cogroup's old row would be joined with the new one.

// fork is an outlet from which an update of a stored table reaches both sides of a join.
type fork struct {
	*outlet
	direct, indirect []*node // all nodes before the side that reads the store, and before the other
}

// forks returns those of a join that computes old values.
func (t *tableInfo) forks() (all []fork) {
	if !t.computesOld() {
		return nil
	}
	before := func(n *node) []*node { return graph.Walk(func(n *node) []*node { return n.parents }, n) }
	for i, side := range t.sides {
		direct, indirect := before(t.node.parents[i]), before(t.node.parents[1-i])
		for _, p := range t.node.b.outlets {
			isBefore := func(base *tableInfo) bool { return slices.Contains(before(p.node), base.sends) }
			if slices.Contains(direct, p.node) && slices.Contains(indirect, p.node) &&
				slices.ContainsFunc(side.bases(), isBefore) {
				all = append(all, fork{p, direct, indirect})
			}
		}
	}
	return all
}

// overtaken returns the index of a child on the direct way, and of an earlier one on the other
// way; -1 if there are none.
func (f fork) overtaken() (late, early int) {
	early = slices.IndexFunc(f.children, func(c child) bool { return slices.Contains(f.indirect, c.node) })
	for late = early + 1; early >= 0 && late < len(f.children); late++ {
		if slices.Contains(f.direct, f.children[late].node) {
			return late, early
		}
	}
	return -1, -1
}

// orderUpdates lets updates take the direct way to such joins first. It returns a notice for each
// join for which no order does that. The releases have accepted them, and some give right results.
func (b *Builder) orderUpdates() (all []notice.Notice) {
	for _, t := range b.tables {
		for _, f := range t.forks() {
			for range f.children {
				if late, early := f.overtaken(); late >= 0 {
					c := f.children[late]
					f.children = slices.Insert(slices.Delete(f.children, late, late+1), early, c)
				}
			}
		}
	}
	isOvertaken := func(f fork) bool { late, _ := f.overtaken(); return late >= 0 }
	for _, t := range b.tables {
		if n := t.node.run; slices.ContainsFunc(t.forks(), isOvertaken) {
			all = append(all, notice.Notice{Kind: notice.OldValues, Node: n.Name,
				Subject: fmt.Sprintf("operator %s (%s)", n.Name, n.Place),
				Problem: "one update reaches both of its sides, in an order in which the old values of its rows may be " +
					"wrong: rows may count twice in aggregates behind it, or stay after their deletes",
				Remedy: "store its rows: call Stored with a name on the join; if an aggregate is behind it, " +
					"reset the application"})
		}
	}
	return all
}
