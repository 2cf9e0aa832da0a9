package topology

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/window"
)

// GroupedWindowTable is a windowed table that is grouped by a new key within each window, ready for
// WindowTableTop or CountDistinct. The zero GroupedWindowTable is not part of any topology.
type GroupedWindowTable[K comparable, V any] struct{ g *groupedTable[K, V] }

// Regroup groups the rows by the key that f returns, and keeps each in its own window, also if
// windows overlap. See Table.GroupBy for f. Each update is sent at once; for fewer, call OnCommit
// before. If only the results of closed windows matter, WindowStream.Regroup is cheaper.
//
// The windows downstream of Regroup have the same grace period and retention. Build rejects sliding
// windows and sessions, because each key has other ones.
func (t WindowTable[K, V]) Regroup[K2 comparable, V2 any](
	f func(window.Key[K], V) (K2, V2), opts ...GroupOption,
) GroupedWindowTable[K2, V2] {
	if t.t == nil {
		return GroupedWindowTable[K2, V2]{}
	}
	g := t.GroupBy(f, opts...).g
	if g.spans = sharedWindows(g.at.node, t.t.spans); g.spans == nil {
		return GroupedWindowTable[K2, V2]{}
	}
	return GroupedWindowTable[K2, V2]{g}
}

// sharedWindows returns the windows behind the Regroup of a table; nil after a fault.
func sharedWindows(n *node, from *spans) *spans {
	switch {
	case len(from.faults()) > 0: // already reported
		return nil
	case from.session || from.w.Kind() == span.Sliding:
		n.fault(fmt.Sprintf("Regroup needs windows that all keys share, but these are %s", from),
			"use tumbling, hopping or calendar windows; or call GroupBy, whose groups have no windows")
		return nil
	}
	// The windows as declared: those behind WindowStream.Regroup would close at the first update.
	return n.b.windows(from.spec)
}
