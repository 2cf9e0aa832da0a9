package store

import (
	"bytes"
	"iter"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/serde"
	"github.com/kolkstreams/kolk/window"
)

// timed is what the fronts of window stores and session stores have in common. They are other types
// of the same struct: if they embedded it, Go would compile its methods for each of them.
type timed[K comparable, V any] struct {
	rows   *rows.Timed
	keys   keys[K]
	values values[V]
	ends   func(start int64) int64 // nil for sessions
}

func openTimed[K comparable, V any](d *state.Decl, env state.Env, key, value *codec) *timed[K, V] {
	t := rows.NewTimed(d, env)
	s := &timed[K, V]{rows: t, keys: keys[K]{serde: key.serde.(serde.Serde[K]), m: &t.Memory}, ends: d.Ends}
	s.values.init(&t.Memory, &t.Types, value)
	t.Key, t.Value, t.CheckKey = key, value, s.keys.check
	return s
}

// lookup returns the value at a place and the time of its last write.
func (s *timed[K, V]) lookup(key K, p rows.Place) (V, int64, bool) {
	b := s.keys.encode(key)
	value, cell, at, ok := s.rows.Get(b, p)
	return s.values.get(b, value, cell, ok), at, ok
}

// set sets the value at a place. It returns false if the place has expired.
func (s *timed[K, V]) set(key K, p rows.Place, value V) bool {
	if !s.rows.Admits(p) {
		return false
	}
	var e rows.Entry
	name := s.keys.encode(key)
	if c := &s.values; c.kept != nil && s.ends == nil {
		if c.now = value; c.kept.TakesMoved() {
			s.rows.Blind(&e, name, p)
			c.kept.Wrote(c.putCell(&e, c.now, s.rows.Env().Now()))
			return true
		}
	}
	b := s.values.prepare(name, value)
	s.rows.Blind(&e, name, p)
	s.values.put(&e, value, b, s.rows.Env().Now())
	return true
}

// unset deletes the entry at a place, and returns false if the place has expired.
func unset(t *rows.Timed, key []byte, p rows.Place) bool { return t.Set(key, p, nil, t.Env().Now()) }

func countExpired(t *rows.Timed, isWritten bool) {
	if !isWritten {
		t.Env().Drop(rows.Expired)
	}
}

func during(from, to time.Time, backward bool) rows.Query {
	return rows.Query{Lo: from.UnixMilli(), Hi: to.UnixMilli(), Until: math.MaxInt64, Backward: backward}
}

// find visits the entries of all keys, those of the key first, or those from first to last.
//
//go:noinline
func (s *timed[K, V]) find(q rows.Query, first, last *K) iter.Seq2[window.Key[K], V] {
	return func(yield func(window.Key[K], V) bool) {
		var from, to []byte
		q := q
		if last != nil {
			from = bytes.Clone(s.keys.encode(*first))
			to = bytes.Clone(s.keys.encode(*last))
		} else if first != nil {
			q.Key = s.keys.encode(*first)
		}
		eachBetween(s.rows, q, from, to, s.ends, func(f rows.Found, name []byte, start, end time.Time) bool {
			var key K
			if q.Key != nil {
				key = *first // not a copy that was decoded
			} else {
				key = s.keys.decode(name)
			}
			return yield(window.Of(key, start, end), s.values.get(f.Name, f.Value, f.Cell, true))
		})
	}
}

// eachBetween visits the entries of a query whose encoded keys lie in [from, to], or all of them if
// to is nil.
func eachBetween(t *rows.Timed, q rows.Query, from, to []byte, ends func(int64) int64,
	visit func(f rows.Found, key []byte, start, end time.Time) bool) {
	t.Each(q, func(f rows.Found) bool {
		key, p := t.Split(f.Name)
		if to != nil && (bytes.Compare(key, from) < 0 || bytes.Compare(key, to) > 0) {
			return true
		}
		if ends != nil {
			p = rows.Place{From: p.At, At: ends(p.At)}
		}
		return visit(f, key, time.UnixMilli(p.From), time.UnixMilli(p.At))
	})
}

// cursor implements state.Cursor.
type cursor[K comparable, V any] struct {
	s    *timed[K, V]
	rows *rows.Cursor
}

// Select implements state.Cursor.
func (c *cursor[K, V]) Select(from, to int64) { c.rows.Select(from, to) }

// Peek implements state.Cursor.
func (c *cursor[K, V]) Peek() (at int64, ok bool) { return c.rows.Peek() }

// Skip implements state.Cursor.
func (c *cursor[K, V]) Skip() { c.rows.Skip() }

// Take implements state.Cursor.
func (c *cursor[K, V]) Take() (state.Timed[K, V], bool) {
	f, ok := c.rows.Take()
	key, p := c.s.rows.Split(f.Name)
	value := c.s.values.get(f.Name, f.Value, f.Cell, ok)
	return state.Timed[K, V]{Key: c.s.keys.decode(key), Value: value, At: p.At, From: p.From, Written: f.At}, ok
}
