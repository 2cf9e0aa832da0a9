package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
)

// One update of a stored table can reach both sides of a join: one side reads its rows, and it is a
// later input of a cogroup on the other. The other side must then find the row as the first has it.
// Otherwise old values count twice, and an expired row comes back. See operator.Passing.
//
// Build refuses such a join if the table is the first input. The releases have accepted the others.

// tableSide is one of the two sides of a join of tables.
type tableSide struct {
	join  *tableInfo
	index int
}

// passingKey names an operator.Passing in wiring.built.
type passingKey struct {
	base *tableInfo
	side tableSide
}

// findPassing fills tableInfo.passesTo.
func (b *Builder) findPassing() {
	for _, t := range b.tables {
		t.passesTo = nil // an earlier Build may have set it
	}
	for _, t := range b.tables {
		for i, side := range t.sides {
			other := t.sides[1-i]
			before := graph.Walk(func(n *node) []*node { return n.parents }, other.sends)
			for _, base := range side.bases() {
				matters := base.passing != nil && (t.computesOld() || base.rows != nil && base.rows.decl.TTL > 0)
				if matters && slices.Contains(before, base.sends) && !other.node.isAfter(base.node) {
					base.passesTo = append(base.passesTo, tableSide{t, i})
				}
			}
		}
	}
}

// passing returns the table's update as a side knows it in a task.
func (t *table[K, V]) passing(w *wiring, to tableSide) *operator.Passing[K, V] {
	key := passingKey{t.info, to}
	if w.built[key] == nil {
		w.built[key] = &operator.Passing[K, V]{}
	}
	return w.built[key].(*operator.Passing[K, V])
}

// notePassing lets the table note the updates that it sends.
func (t *table[K, V]) notePassing() {
	t.info.passing = func(w *wiring, to tableSide) any { return t.passing(w, to) }
	t.at.around = func(w *wiring, next any) any {
		for _, to := range t.info.passesTo {
			next = t.passing(w, to).Send(next.(engine.Receive[K, operator.Change[V]]))
		}
		return next
	}
}

// noteArrivals returns a function that notes the updates of a side, and passes them to next.
func noteArrivals[K comparable, V any](w *wiring, at tableSide, next engine.Receive[K, V]) engine.Receive[K, V] {
	for _, base := range at.join.sides[at.index].bases() {
		if slices.Contains(base.passesTo, at) {
			p, then := base.passing(w, at).(interface{ Arrive(K) }), next
			next = func(r *engine.Rec, k K, v V) {
				p.Arrive(k)
				then(r, k, v)
			}
		}
	}
	return next
}
