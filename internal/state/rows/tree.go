package rows

import (
	"github.com/tidwall/btree"

	"github.com/kolkstreams/kolk/internal/state/packed"
)

// The B-trees of a store are held as any. The typed fronts of package store name the structs of
// this package. So Go would compile each generic type in their fields into the packages of users,
// with all its methods: 200 functions for each kind of tree.

// refTree has the rows of a part in an order.
type refTree struct{ tree any }

func newRefTree(less func(a, b packed.Ref) bool) *refTree {
	return &refTree{btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

func refs(t *refTree) *btree.BTreeG[packed.Ref] { return t.tree.(*btree.BTreeG[packed.Ref]) }

func (t *refTree) Set(ref packed.Ref)                                { refs(t).Set(ref) }
func (t *refTree) Delete(ref packed.Ref)                             { refs(t).Delete(ref) }
func (t *refTree) Len() int                                          { return refs(t).Len() }
func (t *refTree) Ascend(pivot packed.Ref, f func(packed.Ref) bool)  { refs(t).Ascend(pivot, f) }
func (t *refTree) Descend(pivot packed.Ref, f func(packed.Ref) bool) { refs(t).Descend(pivot, f) }
func (t *refTree) Reverse(f func(packed.Ref) bool)                   { refs(t).Reverse(f) }

func (t *refTree) At(index int) packed.Ref {
	ref, _ := refs(t).GetAt(index)
	return ref
}

// queueOf returns the entries that expire next.
func queueOf(a *ages) *btree.BTreeG[aging] { return a.queue.(*btree.BTreeG[aging]) }
