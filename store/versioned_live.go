package store

import (
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/serde"
)

// versioned is the front of a versioned store. Processors use it as a Versioned, and operators as a
// state.Versions.
type versioned[K comparable, V any] struct {
	rows   *rows.Versioned
	keys   keys[K]
	values values[V] // without cells
}

var (
	_ Versioned[string, int]      = (*versioned[string, int])(nil)
	_ state.Versions[string, int] = (*versioned[string, int])(nil)
)

func openVersioned[K comparable, V any](d *state.Decl, env state.Env, key, value *codec) state.Live {
	t := rows.NewVersioned(d, env)
	s := &versioned[K, V]{rows: t, keys: keys[K]{serde: key.serde.(serde.Serde[K]), m: t.Memory()},
		values: values[V]{serde: value.serde.(serde.Serde[V]), m: t.Memory()}}
	t.Types = rows.Types{Fronts: state.Fronts{Processor: s, Operator: s}, Key: key, Value: value}
	return t
}

// Get returns the newest value.
func (s *versioned[K, V]) Get(key K) (VersionedValue[V], bool) {
	v, from, ok := s.Latest(key)
	if !ok {
		return VersionedValue[V]{}, false
	}
	return VersionedValue[V]{Value: v, From: time.UnixMilli(from)}, true
}

// AsOf returns the value that was valid at t.
func (s *versioned[K, V]) AsOf(key K, t time.Time) (v VersionedValue[V], ok bool) {
	name := s.keys.encode(key)
	value, from, to, ok := s.rows.At(name, t.UnixMilli())
	if !ok {
		return v, false
	}
	v.Value, v.From = s.values.get(name, value, rows.NoCell, true), time.UnixMilli(from)
	if to != math.MinInt64 {
		v.To = time.UnixMilli(to)
	}
	return v, true
}

// Put sets the value that is valid from at on.
func (s *versioned[K, V]) Put(key K, value V, at time.Time) bool {
	name := s.keys.encode(key)
	s.rows.NoteWrite()
	return s.rows.Put(name, s.values.encode(name, value), at.UnixMilli())
}

// Delete sets that there is no value from at on.
func (s *versioned[K, V]) Delete(key K, at time.Time) {
	s.rows.NoteWrite()
	s.rows.Put(s.keys.encode(key), nil, at.UnixMilli())
}

// Latest returns the newest value and its start.
func (s *versioned[K, V]) Latest(key K) (V, int64, bool) {
	name := s.keys.encode(key)
	value, from, ok := s.rows.Latest(name)
	s.rows.Memory().Note(name, from, ok, state.Reads)
	return s.values.get(name, value, rows.NoCell, ok), from, ok
}

// At returns the value that was valid at a time, and its start.
func (s *versioned[K, V]) At(key K, at int64) (v V, from int64, ok bool) {
	name := s.keys.encode(key)
	value, from, _, ok := s.rows.At(name, at)
	s.rows.Memory().Note(name, state.Unwritten, false, state.Reads) // later versions do not matter
	if !ok {
		return v, 0, false
	}
	return s.values.get(name, value, rows.NoCell, true), from, true
}

// Oldest returns the oldest time for which At knows more than the newest value.
func (s *versioned[K, V]) Oldest() int64 { return s.rows.Oldest() }

// Write puts a version and returns the value that was valid at its time before.
func (s *versioned[K, V]) Write(key K, value V, has bool, at int64) (old V, had bool, done state.Written) {
	name := s.keys.encode(key)
	var b []byte
	if has {
		b = s.values.encode(name, value)
	}
	was, _, _, had := s.rows.At(name, at)
	old = s.values.get(name, was, rows.NoCell, had)
	s.rows.Memory().Note(name, state.Unwritten, false, state.Writes)
	return old, had, s.rows.Write(name, b, at)
}
