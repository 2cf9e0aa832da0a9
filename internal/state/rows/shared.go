package rows

import (
	"bytes"
	"sort"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/packed"
)

// Peek implements state.Shared.
func (t *Table) Peek(name []byte) (row []byte, isKnown bool) {
	t.Check()
	if row, isKnown = t.recent(t.all, name); isKnown {
		return row, true
	}
	return nil, t.all.rest.Lacks(packed.Hash(name))
}

// Order implements state.Shared.
func (t *Table) Order() { t.all.inKeyOrder() }

// PeekRange implements state.Shared.
func (t *Table) PeekRange(disk state.Snapshot, from, to []byte, reverse bool, visit func(state.Found) bool) {
	t.Check()
	m := Memory{name: t.name, stamp: t.stamp, peeked: disk} // a failure breaks only this one
	m.scan(t.all, 0, from, to, reverse, func(f Found) bool {
		return visit(state.Found{Key: f.Name, Value: f.Value, At: f.At})
	})
}

// peek walks a tree without the part's pivot, which only one goroutine can use.
func (o *overlay) peek(tree *refTree, take func(packed.Ref) bool) {
	before := func(name []byte) int {
		return sort.Search(tree.Len(), func(i int) bool { return bytes.Compare(o.p.name(tree.At(i)), name) >= 0 })
	}
	if o.reverse {
		if n := before(o.to); n > 0 {
			tree.Descend(tree.At(n-1), take)
		}
	} else if n := before(o.from); n < tree.Len() {
		tree.Ascend(tree.At(n), take)
	}
}

// Cache implements state.Shared.
func (t *Table) Cache(name, row []byte) {
	t.Check()
	if hash := packed.Hash(name); row == nil {
		t.noteMiss(t.all)
	} else if t.all.Find(hash, name) == 0 {
		t.enter(t.all, hash, name, t.checked(name, row), 0)
	}
}

// lastOfGlobal is Last for a store that has no rows of its own.
func (t *Table) lastOfGlobal(name []byte) (value []byte, cell int32, at int64, ok bool) {
	row, err := t.env.Global.Get(name)
	if err != nil {
		t.Fail("read key %x: %w", name, err)
	}
	if row == nil {
		return nil, NoCell, 0, false
	}
	return t.checked(name, row)[timeSize:], NoCell, timeOf(row), true
}
