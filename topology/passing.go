package topology

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/serde"
)

// One update of a stored table can reach both sides of a join: one side reads its rows, and it
// feeds an aggregate on the other. The other side must then find the row as the first has it.
// Otherwise old values count twice, and an expired row comes back. See operator.Passing.

// tableSide is one of the two sides of a join of tables.
type tableSide struct {
	join  *tableInfo
	index int
}

// passingKey names an operator.Passing in wiring.built. Without a base it names the Arrivals.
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
			bases := slices.DeleteFunc(side.bases(), func(x *tableInfo) bool { return slices.Contains(other.bases(), x) })
			reachesBoth := func(x *tableInfo) bool {
				return slices.Contains(before, x.sends) && (t.computesOld() || x.rows != nil && x.rows.decl.TTL > 0)
			}
			if !slices.ContainsFunc(bases, reachesBoth) {
				continue
			}
			for _, base := range bases { // all of them, so that the side knows whose update it gets
				if to := (tableSide{t, i}); !slices.Contains(base.passesTo, to) {
					base.passesTo = append(base.passesTo, to)
				}
			}
		}
	}
}

func (w *wiring) arrivals(at tableSide) *operator.Arrivals {
	key := passingKey{side: at}
	if w.built[key] == nil {
		w.built[key] = &operator.Arrivals{}
	}
	return w.built[key].(*operator.Arrivals)
}

// passing returns the update of a table as a side knows it in a task.
func passing[K comparable, V any](w *wiring, of *tableInfo, to tableSide) *operator.Passing[K, V] {
	key := passingKey{of, to}
	if w.built[key] == nil {
		w.built[key] = &operator.Passing[K, V]{Side: w.arrivals(to)}
	}
	return w.built[key].(*operator.Passing[K, V])
}

// notePassing lets a table note the updates that it sends. keys is as rowKeys.
func notePassing[K comparable, V any](
	at *typedNode[K, operator.Change[V]], of *tableInfo, keys func(*wiring) serde.Serde[K],
) {
	at.around = func(w *wiring, next any) any {
		for _, to := range of.passesTo {
			p := passing[K, V](w, of, to)
			p.Keys, next = keys(w), p.Send(next.(engine.Receive[K, operator.Change[V]]))
		}
		return next
	}
}

// withPassing corrects the lookup of a table, if it is made for the partners of such a side.
func withPassing[K comparable, V any](w *wiring, of *tableInfo, rows operator.Lookup[K, V]) operator.Lookup[K, V] {
	if !slices.Contains(of.passesTo, w.partner) {
		return rows
	}
	return passing[K, V](w, of, w.partner).Lookup(rows, w.partner.join.computesOld())
}

// noteArrivals returns a function that notes the updates of such a side, and passes them to next.
func noteArrivals[K comparable, V any](w *wiring, at tableSide, next engine.Receive[K, V]) engine.Receive[K, V] {
	passes := func(base *tableInfo) bool { return slices.Contains(base.passesTo, at) }
	if !slices.ContainsFunc(at.join.sides[at.index].bases(), passes) {
		return next
	}
	return operator.NoteArrivals(w.arrivals(at), next)
}
