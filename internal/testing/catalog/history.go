//go:build scenarios

package catalog

import "slices"

// exceptBeyondHistory adds the joins whose results depend on the partitioning of a versioned table,
// which plan cannot know. one is the case as one log.
func (c *Case) exceptBeyondHistory(one *Case, ref *reference) {
	if ref.err != nil {
		return
	}
	for i, n := range c.nodes {
		isPartitioned := c.partitions > 1 || n.follows((*node).grows)
		if isPartitioned && one.looksBeyondHistory(one.nodes[i]) {
			ref.excepted[n.output()] = true
		}
	}
}

// looksBeyondHistory reports whether a record of a JoinAsOf comes in the log after a row that is
// more than the table's history later. The history counts from the newest row of the record's own
// partition, so the join may find a version that the reference has forgotten.
func (c *Case) looksBeyondHistory(n *node) (does bool) {
	if !slices.Equal(n.in, withVersions) {
		return false
	}
	stream, table, newest := n.parents[0].upstream(), n.parents[1], int64(0)
	c.eachRecord(func(source *node, _ int, r Record) {
		if source == table {
			newest = max(newest, r.Time)
		}
		does = does || slices.Contains(stream, source) && r.Time+table.history() < newest
	})
	return does
}
