package topology

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/notice"
)

// keptDeletedRows returns a notice for each ToTable that gets a table's updates without its
// deletes.
func (b *Builder) keptDeletedRows() (all []notice.Notice) {
	for _, n := range b.nodes {
		if !n.run.ReplacesRows {
			continue
		}
		if stream := n.tableStream((*tableInfo).deletesRows); stream != nil {
			all = append(all, lostDeletes(n.run, stream.run))
		}
	}
	return all
}

// tableStream returns the Stream of a table whose updates reach n as events, or nil. It considers
// only the tables for which matters returns true.
func (n *node) tableStream(matters func(*tableInfo) bool) *node {
	for _, from := range graph.Walk(eventSenders, n.parents...) {
		if from.updatesOf != nil && !from.updatesOf.isFinal() && matters(from.updatesOf) {
			return from
		}
	}
	return nil
}

// lostDeletesIfCompacted returns the notice for a sink that gets a table's updates without its
// deletes, or nil. Only the brokers know whether the topic keeps rows or events.
func (n *node) lostDeletesIfCompacted() *notice.Notice {
	if n.dynamic || n.topic.Repartition {
		return nil
	}
	stream := n.tableStream((*tableInfo).deletesRows)
	if stream == nil {
		return nil
	}
	lost := lostDeletes(n.run, stream.run)
	lost.Problem += " in the compacted topic " + n.topic.Name
	lost.Remedy = "write the table with its own To; " + lost.Remedy
	return &lost
}

func lostDeletes(n, stream *graph.Node) notice.Notice {
	return notice.Notice{Kind: notice.LostDeletes, Node: n.Name,
		Subject: fmt.Sprintf("deletes at operator %s (%s)", n.Label(), n.Place),
		Problem: fmt.Sprintf("it gets the updates of a table from the Stream at %s, which leaves out deletes, "+
			"so deleted rows stay", stream.Place),
		Remedy: "to give a table another key, use Table.GroupBy, as in docs/recipes.md#another-key-for-a-table; " +
			"if the rows are meant to stay, nothing needs to change"}
}

// origin returns the source, aggregate or join from which the rows of t are computed.
func (t *tableInfo) origin() *tableInfo {
	for t.parent != nil {
		t = t.parent
	}
	return t
}

// isAggregate reports whether the rows of t come from an aggregation, not from a source or a join.
func (t *tableInfo) isAggregate() bool {
	from := t.origin()
	return !from.node.run.ReplacesRows && from.sides == nil && from.boundedBy == nil
}

// deletesRows reports whether deletes are part of the normal work of t.
func (t *tableInfo) deletesRows() bool {
	if t.rows != nil && t.rows.decl.TTL > 0 {
		return true
	}
	if t.parent != nil {
		isFilter := t.skipsDeletes && !t.onlyDelays
		return isFilter || t.parent.deletesRows()
	}
	dropsEmptyGroups := t.regroups && !t.node.run.KeepsEmptyGroups
	mergesSessions := t.lag.deletes > 0
	return !t.isAggregate() || dropsEmptyGroups || mergesSessions
}
