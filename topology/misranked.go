package topology

import (
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

// The values of node.forRows.
const (
	topRows            = "Table.GroupBy and topology.TableTop"
	topWindowRows      = "WindowTable.Regroup and topology.WindowTableTop, or " + topRows + ","
	distinctRows       = "Table.GroupBy and GroupedTable.CountDistinct"
	distinctWindowRows = "WindowTable.Regroup and GroupedWindowTable.CountDistinct, or " + distinctRows + ","
)

// rankedUpdates returns a notice for each operator that takes the updates of a table for events,
// although another one would take them for rows.
func (b *Builder) rankedUpdates() (all []notice.Notice) {
	for _, n := range b.nodes {
		if n.forRows == "" {
			continue
		}
		events := graph.Walk(eventSenders, n.parents...)
		i := slices.IndexFunc(events, func(x *node) bool { return x.updatesOf != nil && !x.updatesOf.isFinal() })
		if i < 0 {
			continue
		}
		all = append(all, notice.Notice{Kind: notice.RankedUpdates, Node: n.run.Name,
			Subject: fmt.Sprintf("operator %s (%s)", n.run.Label(), n.run.Place),
			Problem: fmt.Sprintf("it gets the updates of a table from the Stream at %s, so the earlier values of a row "+
				"still count, and so do deleted rows", events[i].run.Place),
			Remedy: "for the present rows, use " + n.forRows + " under a new name; if each update is meant to count, " +
				"use Changes in place of Stream"})
	}
	return all
}

// eventSenders returns the nodes whose events reach n, also through a repartition topic.
func eventSenders(n *node) []*node {
	switch {
	case n.run.Sends != graph.Events:
		return nil
	case n.from != nil:
		return []*node{n.from}
	}
	return n.parents
}

// isFinal reports whether t sends each row once, when its window has closed.
func (t *tableInfo) isFinal() bool { return t != nil && (t.untilClosed || t.parent.isFinal()) }
