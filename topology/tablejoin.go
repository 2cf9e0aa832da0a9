package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
)

// Join returns a table with a row for each key that both tables have. f may be called more than
// once for a row. If f returns a nil pointer, there is no row. A joined row has the later of the
// two rows' times. Both tables are stored.
//
// When a row expires by its TTL, the joined row is deleted at the moment when the delete reaches
// the join.
func (t Table[K, V]) Join[V2, R any](right Table[K, V2], f func(V, V2) R, opts ...NodeOption) Table[K, R] {
	return joinTables(t.t, right, operator.Inner(f), f != nil, opts)
}

// LeftJoin returns a table with a row for each key of the left table. Where the right table has no
// row, f gets nil. f may keep the pointer: it points to a copy. For the rest see Join.
func (t Table[K, V]) LeftJoin[V2, R any](right Table[K, V2], f func(V, *V2) R, opts ...NodeOption) Table[K, R] {
	return joinTables(t.t, right, operator.Left(f), f != nil, opts)
}

// OuterJoin returns a table with a row for each key that either table has. Where one table has no
// row, f gets nil for it. f may keep the pointers: they point to copies. For the rest see Join.
func (t Table[K, V]) OuterJoin[V2, R any](right Table[K, V2], f func(*V, *V2) R, opts ...NodeOption) Table[K, R] {
	return joinTables(t.t, right, operator.Outer(f), f != nil, opts)
}

func joinTables[K comparable, V, V2, R any](
	left *table[K, V], right Table[K, V2], joiner operator.Joiner[V, V2, R], given bool, opts []NodeOption,
) Table[K, R] {
	if left == nil {
		return Table[K, R]{}
	}
	o := gather(left.at.b, opts)
	at := len(left.at.b.nodes)
	m := addTableJoin(left.side(), right.t.side(), joiner, given, o)
	if m == nil {
		return Table[K, R]{}
	}
	to := newTable(m.out, left.key, inherit[V, R](left.value, m.out.node), m.needRows())
	to.fromKey = bothUnchanged(left.fromKey, right.t.fromKey)
	to.kept.lookup = m.lookup
	m.attach(to.info, to.of)
	if joiner.KeepLeft {
		left.at.b.later = append(left.at.b.later, func() { to.info.checkExpiry(at) })
	}
	return Table[K, R]{to}
}

// tableJoin is a join of two tables, windowed or not. Updates of the left table go through
// leftNode, those of the right table through rightNode. Both nodes send to out.
type tableJoin[K comparable, V, V2, R any] struct {
	joiner                   operator.Joiner[V, V2, R]
	left                     side[K, V]
	right                    side[K, V2]
	leftNode, rightNode, out *typedNode[K, operator.Change[R]]
}

// addTableJoin adds the nodes of a join. It returns nil if the right table is missing or belongs to
// another Builder.
func addTableJoin[K comparable, V, V2, R any](
	left side[K, V], right side[K, V2], joiner operator.Joiner[V, V2, R], given bool, o settings,
) *tableJoin[K, V, V2, R] {
	b := left.at.b
	merged, fromLeft, fromRight := joinNames(b, o)
	leftNode := add[K, operator.Change[R]](b, fromLeft, o, left.at.node)
	leftNode.node.needs(given)
	if !sameBuilder(leftNode.node, right.at != nil, func() *Builder { return right.at.b }, "table") {
		return nil
	}
	rightNode := add[K, operator.Change[R]](b, fromRight, o, right.at.node)
	out := add[K, operator.Change[R]](b, merged, o, leftNode.node, rightNode.node)
	out.copartitioned = append(out.copartitioned, []*node{left.at.node, right.at.node})
	return &tableJoin[K, V, V2, R]{joiner, left, right, leftNode, rightNode, out}
}

// needRows records what the join needs from its two tables, and returns the tableInfo of the joined
// table.
func (m *tableJoin[K, V, V2, R]) needRows() tableInfo {
	left, right := m.left.info, m.right.info
	m.leftNode.lookupTables, m.rightNode.lookupTables = append(m.leftNode.lookupTables, right),
		append(m.rightNode.lookupTables, left)
	left.isLookedUp, right.isLookedUp, left.isJoined, right.isJoined = true, true, true, true
	left.needsOld = left.needsOld || m.joiner.KeepLeft
	right.needsOld = right.needsOld || m.joiner.KeepRight
	info := tableInfo{sides: []*tableInfo{left, right}, boundedBy: []*tableInfo{left},
		lag: left.deleteLag().joined(right.deleteLag(), m.joiner.KeepLeft, m.joiner.KeepRight)}
	if m.joiner.KeepRight {
		info.boundedBy = append(info.boundedBy, right)
	}
	return info
}

func (m *tableJoin[K, V, V2, R]) lookup(w *wiring) operator.Lookup[K, R] {
	return operator.JoinLookup(w.task, m.out.run, m.joiner, m.left.lookup(w), m.right.lookup(w))
}

// attach adds the operators of the join. of returns the store of the joined rows.
func (m *tableJoin[K, V, V2, R]) attach(info *tableInfo, of func(*wiring) operator.DerivedTable[K, R]) {
	side := func(w *wiring, sendsDeletes bool) operator.TableSide {
		return operator.TableSide{Old: info.computesOld(), HasSentRows: info.keepsSentRows(),
			CopiesRows:   m.left.info == m.right.info && m.left.info.hasStoredValues(),
			SendsDeletes: sendsDeletes || info.keepsSentRows() || info.mayForgetRows(w)}
	}
	m.left.at.attach(m.leftNode.node, func(w *wiring) engine.Receive[K, operator.Change[V]] {
		return operator.JoinLeft(w.task, m.leftNode.run, m.joiner, m.right.partner(w), side(w, info.readsAhead()),
			m.leftNode.receive(w))
	})
	m.right.at.attach(m.rightNode.node, func(w *wiring) engine.Receive[K, operator.Change[V2]] {
		return operator.JoinRight(w.task, m.rightNode.run, m.joiner, m.left.partner(w), side(w, m.left.info.isDelayed()),
			m.rightNode.receive(w))
	})
	for _, p := range []*typedNode[K, operator.Change[R]]{m.leftNode, m.rightNode} {
		p.attach(m.out.node, func(w *wiring) engine.Receive[K, operator.Change[R]] {
			if info.keepsSentRows() {
				return m.sentRows(w).Send(info.sendsAllDeletes(w), m.out.receive(w))
			}
			return operator.StoreRows(w.task, m.out.run, of(w), m.out.receive(w))
		})
	}
	m.out.b.later = append(m.out.b.later, func() { info.watchUpdates(func(w *wiring) any { return m.sentRows(w) }) })
}

// joinNames returns the labels of the three nodes of a join of tables. They are numbered as in
// Kafka Streams.
func joinNames(b *Builder, o settings) (merged, left, right label) {
	merged = b.number(opTableMerge, o)
	left = b.numberPart(opTableJoinThis, "-join-this", o)
	return merged, left, b.numberPart(opTableJoinOther, "-join-other", o)
}

// checkExpiry reports a fault if both sides of a left or outer join read a table with a TTL from
// the same store. An expired row disappears from both sides. But the join gets the delete of one
// side first, and at that moment still finds the row on the other side.
func (t *tableInfo) checkExpiry(at int) {
	for i, side := range t.sides {
		for _, base := range t.sides[1-i].bases() {
			if base.rows != nil && base.rows.decl.TTL > 0 && side.node.isAfter(base.node) {
				t.node.b.faults.add(at, t.node.run.Name,
					"both of its sides come from "+base.rows.decl.Name+", a table with a TTL: when a row expires, "+
						"the join gets the delete of one side first, and still finds the row on the other side",
					"read the topic as a second table for the other side, or give the table store.FiniteKeys", t.node.run.Place)
				return
			}
		}
	}
}
