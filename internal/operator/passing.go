package operator

import (
	"bytes"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/serde"
)

// Passing is the update that a stored table is sending, as one side of a join knows it. The same
// update may change the other side, whose lookups must find the row as this side has it. The store
// is no help meanwhile: it has a new row before the update is sent, and an expired one until after.
type Passing[K comparable, V any] struct {
	Side *Arrivals
	Keys serde.Serde[K] // nil if == tells keys apart

	key               K
	change            Change[V]
	isSet, hasArrived bool
}

// Arrivals knows which table has caused the next update of a side that is computed from several.
// It is the one that began to send last.
type Arrivals struct{ cause *bool }

// NoteArrivals returns a function that notes the updates of a side, and passes them to next.
func NoteArrivals[K comparable, V any](a *Arrivals, next engine.Receive[K, V]) engine.Receive[K, V] {
	return func(r *engine.Rec, k K, v V) {
		if a.cause != nil {
			*a.cause = true
		}
		next(r, k, v)
	}
}

// Send returns a function that notes each update of the table while next has it.
func (p *Passing[K, V]) Send(next engine.Receive[K, Change[V]]) engine.Receive[K, Change[V]] {
	return func(r *engine.Rec, k K, c Change[V]) {
		outer, cause := *p, p.Side.cause // a row can expire while another one is sent
		defer func() { *p, p.Side.cause = outer, cause }()
		p.key, p.change, p.isSet, p.hasArrived = k, c, !c.OnlyHistory, false
		p.Side.cause = &p.hasArrived
		next(r, k, c)
	}
}

// Lookup corrects a Lookup of the table. old reports that the join computes old values.
func (p *Passing[K, V]) Lookup(rows Lookup[K, V], old bool) Lookup[K, V] {
	return func(r *engine.Rec, k K) (V, int64, bool, bool) {
		v, at, ok, done := rows(r, k)
		switch {
		case !p.isSet || !p.isOf(k):
		case p.hasArrived:
			v, ok = p.change.New, p.change.HasNew
		case old:
			v, ok = p.change.Old, p.change.HasOld
		}
		return v, at, ok, done
	}
}

func (p *Passing[K, V]) isOf(k K) bool {
	if p.Keys == nil {
		return p.key == k
	}
	a, errA := p.Keys.Encode(nil, p.key)
	b, errB := p.Keys.Encode(nil, k)
	return errA == nil && errB == nil && bytes.Equal(a, b)
}
