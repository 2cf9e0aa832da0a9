package topology

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/operator"
)

// Join returns a table with a row for each key and window that both tables have. Both tables must
// have the same windows, or Build reports an error. Two sessions are joined if they have the same
// start and end.
//
// f may be called more than once for a row. If f returns a nil pointer, there is no row. A joined
// row has the later of the two rows' times.
//
// A window that has expired in one table can no longer be joined. If the join is Stored, updates of
// a window that has expired in its store are dropped and counted as "expired".
//
// A joined window closes when it has closed in both tables. Final is not available on a joined
// table; use Suppress(name, UntilWindowCloses()).
func (t WindowTable[K, V]) Join[V2, R any](
	right WindowTable[K, V2], f func(V, V2) R, opts ...NodeOption,
) WindowTable[K, R] {
	return joinWindows(t.t, right, operator.Inner(f), f != nil, opts)
}

// LeftJoin returns a table with a row for each key and window of the left table. Where the right
// table has no row, f gets nil. f may keep the pointer: it points to a copy. For the rest see Join.
//
// GroupBy and Changes need the old values of rows. They work on a LeftJoin only after Stored,
// because the right table may already have forgotten the window.
func (t WindowTable[K, V]) LeftJoin[V2, R any](
	right WindowTable[K, V2], f func(V, *V2) R, opts ...NodeOption,
) WindowTable[K, R] {
	return joinWindows(t.t, right, operator.Left(f), f != nil, opts)
}

// OuterJoin returns a table with a row for each key and window that either table has. Where one
// table has no row, f gets nil for it. f may keep the pointers: they point to copies. For the rest
// see LeftJoin.
func (t WindowTable[K, V]) OuterJoin[V2, R any](
	right WindowTable[K, V2], f func(*V, *V2) R, opts ...NodeOption,
) WindowTable[K, R] {
	return joinWindows(t.t, right, operator.Outer(f), f != nil, opts)
}

func joinWindows[K comparable, V, V2, R any](
	left *windowTable[K, V], other WindowTable[K, V2], joiner operator.Joiner[V, V2, R], given bool, opts []NodeOption,
) WindowTable[K, R] {
	if left == nil {
		return WindowTable[K, R]{}
	}
	o := gather(left.at.b, opts)
	m := addTableJoin(left.side(), other.t.side(), joiner, given, o)
	if m == nil {
		return WindowTable[K, R]{}
	}
	out, right := m.out, other.t
	if x, y := left.spans, right.spans; x.session != y.session || !x.session && x.w.Bare() != y.w.Bare() {
		out.node.fault(fmt.Sprintf(
			"the windows of its left side are %s, those of the right one %s, so that no two are the same", x, y),
			"join tables over the same windows")
	}
	longer := left.spans // the side whose windows close later
	if right.spans.closing() > longer.closing() {
		longer = right.spans
	}
	info := m.needRows()
	info.noOldValues = joiner.KeepLeft || joiner.KeepRight
	to := newWindowTable(out, left.key, inherit[V, R](left.value, out.node), longer, info)
	to.kept.lookup = m.lookup
	m.attach(to.info, to.of)
	return WindowTable[K, R]{to}
}

// joins reports whether the rows of t come from a join, without a Suppress, Throttle or OnCommit in
// between.
func (t *tableInfo) joins() bool {
	for ; t != nil; t = t.parent {
		if t.sides != nil {
			return true
		}
		if t.onlyDelays {
			return false
		}
	}
	return false
}
