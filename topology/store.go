package topology

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/shape"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// storeRef is the store of an operator or a table. Stores that the user declares for processors
// have no storeRef. Generic types embed it, so it should get no further methods; see fields.
type storeRef struct {
	decl     *state.Decl
	node     *node       // the node that owns the store
	source   *node       // the source whose topic replaces the changelog, or nil
	bounds   []*storeRef // the stores that together have at least as many rows; nil if the store has a bound
	complete func()
	isUsed   bool // the store is part of the topology
	// derived means that the user cannot give options for the store.
	derived bool
	noErase string // state.Erasure.Refusal of a ranking
	// keys is the serde of the keys of the operator's records, and keyType their type. Both may be
	// nil.
	keys    any
	keyType reflect.Type
}

// tableStore is a storeRef together with the handle for users of the store.
type tableStore[K comparable, V any] struct {
	*storeRef
	handle store.KeyValueHandle[K, V]
	bound  store.Bound
	o      settings
}

// declare declares the store of an operator. A call of setOwner must complete the declaration.
func declare[K comparable, V any](b *Builder, name string, bound store.Bound, o settings) *tableStore[K, V] {
	h := store.NewKeyValue[K, V](name, nil, nil, bound, o.store...)
	d := state.Of(h)
	d.Place = o.place
	ref := &storeRef{decl: d}
	b.stores = append(b.stores, ref)
	return &tableStore[K, V]{ref, h, bound, o}
}

// setOwner sets the node that owns the store, and its serdes. Some serdes are known only at Build,
// so complete finishes the declaration then.
//
//go:noinline
func (r *tableStore[K, V]) setOwner(n *node, key codec[K], value codec[V]) {
	setStoreOwner(r.storeRef, n, serdes{erase(key), erase(value)}, func(key, value any) {
		fresh := state.Of(store.NewKeyValue(r.decl.Name, typed[K](key), typed[V](value), r.bound, r.o.store...))
		completeTable(r.storeRef, fresh, keyPartitionerOf[K](n), r.o)
	})
}

// setStoreOwner makes Build call complete with the serdes of a store, if both are known.
func setStoreOwner(r *storeRef, n *node, declared serdes, complete func(key, value any)) {
	r.node = n
	r.complete = func() {
		if x := declared; x.require(n) {
			r.keys, r.keyType = x.key.s, x.key.typ.Of
			complete(x.key.s, x.value.s)
		}
	}
}

// completeTable sets the declaration of a table's store.
func completeTable(r *storeRef, fresh *state.Decl, keyPartitioner any, o settings) {
	if refused, _ := state.BadKeyType(r.keyType); refused != "" { // already reported for the node
		fresh.Faults = slices.DeleteFunc(fresh.Faults, isKeyFault)
	}
	fresh.Derived, fresh.KeyPartitioner = r.derived, keyPartitioner
	if r.bounds != nil {
		fresh.Expected, fresh.TTL = 0, 0
		for _, x := range r.bounds {
			fresh.Expected += x.decl.Expected
		}
	}
	if r.source != nil {
		fresh.Source = r.source.topic.Name
		if fresh.TTL > 0 {
			fresh.Faults = append(fresh.Faults, state.Fault{
				Problem: "a TTL and SourceIsChangelog: what expired would come back from the source topic",
				Remedy:  "use store.FiniteKeys, or leave SourceIsChangelog out",
			})
		}
	}
	r.set(r.node, fresh, o)
}

// isKeyFault reports whether a fault says that a type cannot be a key.
func isKeyFault(f state.Fault) bool { return strings.HasPrefix(f.Problem, "keys of type") }

// set replaces the declaration by a complete one. It reports the faults of d at n.
//
//go:noinline
func (r *storeRef) set(n *node, d *state.Decl, o settings) {
	for _, f := range d.Faults {
		n.b.faults.add(n.id, r.decl.Name, f.Problem, f.Remedy, o.place)
	}
	d.Place = o.place
	if d.Version == 0 {
		d.Version = n.b.version
	}
	*r.decl = *d
}

// addDeclaredStore adds a store whose declaration is complete, because a topic has given the
// serdes: that of a VersionedTable or a GlobalTable.
func addDeclaredStore(n *node, d *state.Decl, o settings) *storeRef {
	d.Place = o.place
	ref := &storeRef{decl: d, node: n}
	ref.complete = func() {
		d.Faults = slices.DeleteFunc(d.Faults, func(f state.Fault) bool { // already reported for the topic or the node
			return f.Problem == "the key has no serde" || f.Problem == "the value has no serde" || isKeyFault(f)
		})
		ref.set(n, d, o)
	}
	n.b.stores = append(n.b.stores, ref)
	return ref
}

// addStateful adds the node of an operator with one store, which is called name. The caller must
// set complete of the storeRef. in is s, or the stream behind the repartition topic that s needs.
func addStateful[K comparable, V, R any](s *stream[K, V], what *op, name, kind string, o settings) (
	in *stream[K, V], out *typedNode[K, R], ref *storeRef,
) {
	b := s.at.b
	nodeName := b.number(what, o)
	ref = &storeRef{decl: &state.Decl{Name: name, Kind: kind, Place: o.place}, isUsed: true}
	b.stores = append(b.stores, ref)
	if in = s; in.rekeyedBy != nil {
		in = repartition(in, name, nil, ref.decl, settings{place: o.place})
	}
	out = add[K, R](b, nodeName, o, in.at.node)
	out.node.uses(ref.decl)
	out.copartitioned = append(out.copartitioned, []*node{in.at.node})
	ref.node = out.node
	return in, out, ref
}

// checkStores completes the declarations of all stores in the topology, and reports names that are
// used twice.
func (b *Builder) checkStores() {
	for _, hasContributions := range []bool{false, true} { // those go by the stores of their tables
		for _, s := range b.stores {
			if s.isUsed && s.decl.Layout.HasContributions == hasContributions {
				s.complete()
			}
		}
	}
	// A name may clash in two ways: as the name of the store, and as the name of its changelog.
	first := make(map[string]*state.Decl)
	claim := func(d *state.Decl, at int) {
		if first["name "+d.Name] == nil {
			b.checkShapes(d, at)
		}
		for _, name := range []string{"name " + d.Name, "topic " + d.Full()} {
			if previous := first[name]; previous == nil {
				first[name] = d
			} else if previous != d {
				b.faults.add(at, d.Name, fmt.Sprintf("two stores have this name; the other is declared at %s", previous.Place),
					"give one of them another name, or use one handle in both places", d.Place)
				return
			}
		}
	}
	for _, s := range b.stores {
		claim(s.decl, s.node.id)
	}
	for _, n := range b.nodes {
		for _, d := range n.stores {
			if claim(d, n.id); d.Layout.Form == 0 && len(b.faults) == 0 { // a fault leaves declarations incomplete
				n.fault("its store "+d.Name+" does not declare the layout of its rows", "report this as a fault of kolk")
			}
		}
	}
}

// checkShapes reports wrong uses of serde.Removed and serde.Converted.
func (b *Builder) checkShapes(d *state.Decl, at int) {
	for _, t := range shape.In(slices.Concat(d.KeySerdes, d.ValueSerdes)...) {
		if t.Err != nil {
			problem, remedy, _ := strings.Cut(t.Err.Error(), "; ")
			b.faults.add(at, d.Name, problem, remedy, d.Place)
		}
	}
}

// bindToStore returns the serde of c, bound to the changelog of a store.
func (c anyCodec) bindToStore(w *wiring, r *storeRef, key bool) any {
	return c.bind(w, graph.Changelog(w.task.Env().App, r.decl), key, serde.Owns).Serde
}

// bind is bindToStore with types.
//
//go:noinline
func bind[T any](w *wiring, s serde.Serde[T], ref *storeRef, key bool) serde.Serde[T] {
	return typed[T](erase(codec[T]{s: s}).bindToStore(w, ref, key))
}
