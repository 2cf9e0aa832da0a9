package topology

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// The values of node.forRows.
const (
	topRows            = "Table.GroupBy and topology.TableTop"
	topWindowRows      = "WindowTable.Regroup and topology.WindowTableTop, or " + topRows + ","
	distinctRows       = "Table.GroupBy and GroupedTable.CountDistinct"
	distinctWindowRows = "WindowTable.Regroup and GroupedWindowTable.CountDistinct, or " + distinctRows + ","
)

const orChanges = "; if each update is meant to count, take them from Changes in place of Stream, as the comment " +
	"of Table.Changes shows, which keeps the state"

// checkUpdatesAsEvents reports the aggregations and rankings that take the updates of a table for
// events, although another operator would take them for rows.
func (b *Builder) checkUpdatesAsEvents() {
	for _, n := range b.nodes {
		aggregates := n.run.Sends == graph.Updates && !n.run.ReplacesRows && n.run.Keys != graph.SlotKeys
		if n.forRows != "" {
			if stream := n.tableStream(func(*tableInfo) bool { return true }); stream != nil {
				n.mistake("updates", fmt.Sprintf("it gets the updates of a table from the Stream at %s, so the earlier "+
					"values of a row still count, and so do deleted rows", stream.run.Place),
					"for the present rows, use "+n.forRows+" under a new name"+orChanges)
			}
		} else if stream := n.tableStream((*tableInfo).isAggregate); aggregates && stream != nil {
			n.mistake("updates", fmt.Sprintf("it gets each update of an aggregate from the Stream at %s, so intermediate "+
				"results count too: a count of 3 arrives as 1, 2 and 3", stream.run.Place),
				"use the table's GroupBy, or Final for windows, and aggregate under a new name"+orChanges)
		}
	}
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
