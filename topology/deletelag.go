package topology

import "github.com/kolkstreams/kolk/internal/state/span"

// deleteLag says how far the deletes of a table may be behind the records that cause them. The
// delete of a merged session has the time of that session's end, which is up to a gap earlier.
//
// Operators of tables do not drop an update by its time. So only the nodes that turn updates into
// something else take the lag off their watermarks, and final results do not wait for it.
type deleteLag struct {
	ms     int64
	inRows bool // a left or outer join makes rows of such deletes
}

// joined returns the lag behind a join. keepsLeft is set for a left or outer join.
func (l deleteLag) joined(right deleteLag, keepsLeft bool) deleteLag {
	return deleteLag{max(l.ms, right.ms), l.inRows || right.inRows || keepsLeft}
}

// declare takes the lag off the watermark of a node.
func (l deleteLag) declare(n *node) {
	if l.ms > 0 {
		n.run.Earliest = func(at int64) int64 { return span.Sub(at, l.ms) }
	}
}

// deleteLag returns the lag of the table's deletes.
func (t *tableInfo) deleteLag() deleteLag {
	if t.parent != nil && !t.untilClosed { // that sends no deletes
		return t.parent.deleteLag()
	}
	return t.lag
}
