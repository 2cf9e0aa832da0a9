package operator

import (
	"bytes"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/serde"
)

// Passing is the update that a stored table is sending. It may change both sides of a join, and the
// store is no help meanwhile. It has a new row before the update is sent, and an expired one until
// after.
type Passing[K comparable, V any] struct {
	Keys  serde.Serde[K] // nil if == tells keys apart
	Joins []Watcher[K]

	key             K
	change          Change[V]
	isSet, showsOld bool
}

// Watcher is told when a table begins to send the update of a key, and when it has sent it.
type Watcher[K comparable] interface {
	begin(k K, keys serde.Serde[K])
	end()
}

// Send returns a function that notes each update of the table while next has it.
//
//go:noinline
func (p *Passing[K, V]) Send(next engine.Receive[K, Change[V]]) engine.Receive[K, Change[V]] {
	return func(r *engine.Rec, k K, c Change[V]) { p.while(k, c, func() { next(r, k, c) }) }
}

// while notes an update while send runs.
func (p *Passing[K, V]) while(k K, c Change[V], send func()) {
	outer, begun := *p, 0 // a row can expire while another one is sent
	defer func() {
		for _, j := range p.Joins[:begun] {
			j.end()
		}
		*p = outer
	}()
	p.key, p.change, p.isSet, p.showsOld = k, c, !c.OnlyHistory, true
	for ; begun < len(p.Joins); begun++ {
		p.Joins[begun].begin(k, p.Keys)
	}
	p.showsOld = false
	send()
}

// Lookup corrects a Lookup of the table. It does not find a row whose delete is being sent, as for
// any other delete. In Watcher.begin, it finds the old row. values returns the store's serde.
//
//go:noinline
func (p *Passing[K, V]) Lookup(t *engine.Context, rows Lookup[K, V], values func() serde.Serde[V]) Lookup[K, V] {
	own, _ := copier(t, values) // functions may change the old row, and they get it again with the update
	return func(r *engine.Rec, k K) (V, int64, bool, bool) {
		v, at, ok, done := rows(r, k)
		switch {
		case !p.isSet || !isSameKey(p.Keys, p.key, k):
		case p.showsOld:
			if v, ok = p.change.Old, p.change.HasOld; ok {
				v = own(v)
			}
		case !p.change.HasNew:
			v, ok = p.change.New, false
		}
		return v, at, ok, done
	}
}

func isSameKey[K comparable](keys serde.Serde[K], a, b K) bool {
	if keys == nil {
		return a == b
	}
	x, errX := keys.Encode(nil, a)
	y, errY := keys.Encode(nil, b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// SentRows stands in for the store of a join while an update passes. It has the row that the join
// has last sent for that key, which is the old value of its next update.
type SentRows[K comparable, V any] struct {
	Rows Lookup[K, V] // computes a row of the join
	open []sentRow[K, V]
}

type sentRow[K comparable, V any] struct {
	key  K
	keys serde.Serde[K]
	Row[V]
}

// find returns the first row of a key, or nil. Later ones were computed in the midst of an update.
func (s *SentRows[K, V]) find(k K) *Row[V] {
	if i := slices.IndexFunc(s.open, func(x sentRow[K, V]) bool { return isSameKey(x.keys, x.key, k) }); i >= 0 {
		return &s.open[i].Row
	}
	return nil
}

func (s *SentRows[K, V]) begin(k K, keys serde.Serde[K]) {
	x := sentRow[K, V]{key: k, keys: keys}
	if s.find(k) == nil {
		x.Value, _, x.Exists, _ = s.Rows(nil, k)
	}
	s.open = append(s.open, x)
}

func (s *SentRows[K, V]) end() { s.open = slices.Delete(s.open, len(s.open)-1, len(s.open)) }

// Send returns a function that sets the old values of the join's updates, and passes them to next.
// It passes the delete of a row that was never sent only if sendsAll is set, or for an erasure.
func (s *SentRows[K, V]) Send(sendsAll bool, next engine.Receive[K, Change[V]]) engine.Receive[K, Change[V]] {
	return func(r *engine.Rec, k K, c Change[V]) {
		if sent := s.find(k); sent != nil {
			c.Old, c.HasOld = sent.Value, sent.Exists
			if *sent = (Row[V]{}); c.HasNew { // computed again, because the next operators may change c.New
				sent.Value, _, sent.Exists, _ = s.Rows(nil, k)
			}
		}
		if c.HasOld || c.HasNew || sendsAll || r.Erasure != nil {
			next(r, k, c)
		}
	}
}
