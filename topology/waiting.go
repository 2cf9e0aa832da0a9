package topology

import (
	"github.com/kolkstreams/kolk/internal/operator"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/store"
)

// waitingStore is a store of bytes in which the records of an operator wait.
type waitingStore struct {
	*storeRef
	key, value any // the serdes of the records; set by Build
}

// addWaitingStore declares the store of n. layout names the layout of the rows in the store's
// format. serdes is called by Build, and reports its own faults. adapt completes the declaration,
// at least by its Layout.
func addWaitingStore(
	n *node, name, layout string, serdes func() (key, value any, ok bool), adapt func(d *state.Decl, key, value any),
) *waitingStore {
	b := n.b
	if problem := badName(name); problem != "" {
		b.faults.add(n.id, name, problem, nameRemedy, n.run.Place)
	}
	s := &waitingStore{storeRef: &storeRef{decl: &state.Decl{Name: name, Place: n.run.Place}, node: n, isUsed: true}}
	b.stores = append(b.stores, s.storeRef)
	n.uses(s.decl)
	s.complete = func() {
		var ok bool
		if s.key, s.value, ok = serdes(); !ok {
			return
		}
		d := state.Of(store.NewKeyValue(name, buffer.Serde[string](s.key), buffer.Serde[[]byte](s.value),
			store.FiniteKeys(1)))
		d.Place, d.Version, d.Key = n.run.Place, b.version, layout+"("+serde.Name(s.key)+")"
		d.Expected, d.Derived, d.Own = 0, true, true // the operator bounds the store
		d.Layout = state.Layout{}                    // the rows are not those of a user's store
		adapt(d, s.key, s.value)
		*s.decl = *d
	}
	return s
}

// serdesAt returns a function that gives the serdes of a stream, or reports a fault at n.
func serdesAt[K comparable, V any](s *stream[K, V], n *node) func() (key, value any, ok bool) {
	return func() (any, any, bool) {
		key, hasKey := s.key.require(n, "key")
		value, hasValue := s.value.require(n, "value")
		return key, value, hasKey && hasValue
	}
}

// bindWaiting returns the store as an operator needs it. It keeps an error in w.
func bindWaiting[K comparable, V any](w *wiring, s *waitingStore) operator.Waiting[K, V] {
	return operator.Waiting[K, V]{Store: s.decl.Name, Key: bind(w, s.key.(serde.Serde[K]), s.storeRef, true),
		Value: bind(w, s.value.(serde.Serde[V]), s.storeRef, false)}
}
