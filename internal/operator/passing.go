package operator

import "github.com/kolkstreams/kolk/internal/engine"

// Passing is the update that a stored table is sending, as one side of a join knows it. The same
// update may change the other side, whose lookups must find the row as this side has it. The store
// is no help meanwhile: it has a new row before the update is sent, and an expired one until after.
type Passing[K comparable, V any] struct {
	key               K
	change            Change[V]
	isSet, hasArrived bool
}

// Send returns a function that notes each update while next has it.
func (p *Passing[K, V]) Send(next engine.Receive[K, Change[V]]) engine.Receive[K, Change[V]] {
	return func(r *engine.Rec, k K, c Change[V]) {
		outer := *p // a row can expire while another one is sent
		defer func() { *p = outer }()
		*p = Passing[K, V]{key: k, change: c, isSet: !c.OnlyHistory}
		next(r, k, c)
	}
}

// Arrive notes that the side has got an update of a key.
func (p *Passing[K, V]) Arrive(k K) { p.hasArrived = p.hasArrived || p.isSet && p.key == k }

// Lookup corrects a Lookup of the table. old reports that the join computes old values.
func (p *Passing[K, V]) Lookup(rows Lookup[K, V], old bool) Lookup[K, V] {
	return func(r *engine.Rec, k K) (V, int64, bool, bool) {
		v, at, ok, done := rows(r, k)
		switch {
		case !p.isSet || p.key != k:
		case p.hasArrived:
			v, ok = p.change.New, p.change.HasNew
		case old:
			v, ok = p.change.Old, p.change.HasOld
		}
		return v, at, ok, done
	}
}
