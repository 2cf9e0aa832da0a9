package topology

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/rank"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
	"github.com/kolkstreams/kolk/window"
)

// This file declares the operators that have a second store beside their table: see package rank.

// second is the second store of an operator.
type second struct {
	*storeRef
	first *storeRef
	// layout returns what the rows are, and the serde of the user whose bytes they have, or nil. It
	// returns no layout after a fault.
	layout func() (string, any)
	// isAside is set if the rows of the first store do not follow from these alone.
	isAside bool
}

// declareSecond declares a second store, which is named after the first. Only TTL and Expected of
// limits count, and its Faults.
func declareSecond(b *Builder, first *storeRef, ending string, limits state.Decl, layout func() (string, any)) *second {
	d := &state.Decl{Name: first.decl.Name + ending, Place: first.decl.Place, TTL: limits.TTL, Expected: limits.Expected,
		Faults: limits.Faults}
	x := &second{storeRef: &storeRef{decl: d, isUsed: true}, first: first, layout: layout}
	b.stores = append(b.stores, x.storeRef)
	return x
}

// limitsOf returns a declaration with what a bound says.
func limitsOf(bound store.Bound) state.Decl {
	return *state.Of(store.NewKeyValue("limits", serde.String(), serde.Int64(), bound))
}

// describe completes the declaration, after that of the first store.
func (x *second) describe(key any, decode func([]byte) (any, error), partitioner any) {
	n, d := x.first.node, x.decl
	for _, f := range d.Faults {
		n.b.faults.add(n.id, x.first.decl.Name, f.Problem, f.Remedy, d.Place)
	}
	if problem := badName(d.Name); problem != "" && badName(x.first.decl.Name) == "" {
		n.b.faults.add(n.id, d.Name, problem, nameRemedy, d.Place)
	}
	layout, value := x.layout()
	if value == nil {
		value = serde.Bytes()
	}
	rank.Declare(d, x.first.decl, key, layout)
	d.Layout.Decides = !x.isAside
	d.KeySerdes, d.ValueSerdes, d.DecodeKey, d.KeyPartitioner = []any{key}, []any{value}, decode, partitioner
}

// ranksBy declares state.Layout.Scores and Score.
func (x *second) ranksBy(scores func(name, row []byte, visit func(ranked, score []byte)), score func(any) []byte) {
	complete := x.complete
	x.complete = func() {
		complete()
		x.decl.Layout.Scores, x.decl.Layout.Score = scores, score
	}
}

func (x *second) rows(w *wiring) rank.Rows { return rank.RowsOf(w.task.Stores().Named(x.decl.Name)) }

// addSecond adds a node that only owns the second store, for the operator to follow. So
// at-least-once the store is written after the table: a member is not known before it is counted.
func addSecond[K comparable, V any](from *typedNode[K, V], key codec[K], x *second, o settings) *typedNode[K, V] {
	plain := settings{place: o.place}
	return addOwner(from, key, x, from.b.number(opMembers, plain), plain)
}

// addOwner is addSecond with a label.
func addOwner[K comparable, V any](
	from *typedNode[K, V], key codec[K], x *second, l label, o settings,
) *typedNode[K, V] {
	b := from.b
	out := add[K, V](b, l, o, from.node)
	out.node.uses(x.decl)
	out.copartitioned = append(out.copartitioned, []*node{from.node})
	from.attach(out.node, func(w *wiring) engine.Receive[K, V] { return out.receive(w) })
	x.node = out.node
	x.complete = func() {
		ks, ok := key.find(b)
		if !ok {
			return // reported for the first store
		}
		x.describe(ks, func(name []byte) (any, error) { return ks.Decode(name) }, keyPartitionerOf[K](out.node))
	}
	return out
}

// keysOf returns the serde of the keys in both stores of an operator.
func keysOf[K comparable](w *wiring, key codec[K], x *second) serde.Serde[K] {
	ks, _ := key.find(x.node.b)
	return bind(w, ks, x.first, true)
}

// tableBehind adds the node and the table of an operator behind the node of its second store.
func tableBehind[K comparable, A any](
	x *second, what *op, key codec[K], value codec[A], rows *tableStore[K, A], given bool,
) *table[K, A] {
	b := x.node.b
	out := add[K, operator.Change[A]](b, b.number(what, rows.o), rows.o, x.node)
	out.node.needs(given)
	out.main, out.run.Commutes = x.node, x.node.run.Commutes
	if value.from == nil {
		value.from = out.node
	}
	rows.setOwner(out.node, key, value)
	return storedTable(out, key, value, rows)
}

// windowsBehind is tableBehind for windows.
func windowsBehind[K comparable, A any](
	x *second, what *op, key codec[K], value codec[A], rows *windowStore[K, A], given bool,
) *windowTable[K, A] {
	b := x.node.b
	out := add[window.Key[K], operator.Change[A]](b, b.number(what, rows.o), rows.o, x.node)
	out.node.needs(given)
	out.main, out.run.Commutes = x.node, x.node.run.Commutes
	if rows.spans.check(out.node); rows.spans.w.Kind() == span.Sliding {
		out.node.fault("each new sliding window would need a copy of the members of another one", "use window.Hopping")
	}
	if value.from == nil {
		value.from = out.node
	}
	rows.setOwner(out.node, key, value)
	return windowTableOf(out, key, value, rows)
}
