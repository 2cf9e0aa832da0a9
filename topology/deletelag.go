package topology

import "github.com/kolkstreams/kolk/internal/state/span"

// deleteLag says how far the updates of a table may be behind the records that cause them, in ms.
// The delete of a merged session has the time of that session's end, which is up to a gap earlier.
// A left or outer join makes a row of the delete of its partner.
//
// Operators of tables do not drop an update by its time. So only the nodes that turn updates into
// something else take the lag off their watermarks, and a table whose rows are waited for.
type deleteLag struct{ deletes, rows int64 }

// joined returns the lag behind a join, which may keep the rows of a side that have no partner.
func (l deleteLag) joined(right deleteLag, keepsLeft, keepsRight bool) deleteLag {
	out := deleteLag{max(l.deletes, right.deletes), max(l.rows, right.rows)}
	if keepsLeft {
		out.rows = max(out.rows, right.deletes)
	}
	if keepsRight {
		out.rows = max(out.rows, l.deletes)
	}
	return out
}

// deleteLag returns the lag of the table's updates.
func (t *tableInfo) deleteLag() deleteLag {
	if t.parent != nil && !t.untilClosed { // that sends no deletes
		return t.parent.deleteLag()
	}
	return t.lag
}

// lagsBy takes some ms off the watermark of a node.
func (n *node) lagsBy(ms int64) {
	if ms > 0 {
		n.run.Earliest = func(at int64) int64 { return span.Sub(at, ms) }
	}
}
