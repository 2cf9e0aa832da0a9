package store

import (
	"bytes"
	"iter"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/serde"
)

// keyValue is the front of a key-value store. Processors use it as a KeyValue, and operators as a
// state.Table.
type keyValue[K comparable, V any] struct {
	rows   *rows.Table
	keys   keys[K]
	values values[V]
}

var (
	_ KeyValue[string, int]    = (*keyValue[string, int])(nil)
	_ state.Table[string, int] = (*keyValue[string, int])(nil)
	_ state.Encoder[string]    = (*keyValue[string, int])(nil)
)

func openKeyValue[K comparable, V any](d *state.Decl, env state.Env, key, value *codec) state.Live {
	t := rows.NewTable(d, env)
	s := &keyValue[K, V]{rows: t, keys: keys[K]{serde: key.serde.(serde.Serde[K]), m: &t.Memory}}
	t.Types = rows.Types{Fronts: state.Fronts{Processor: s, Operator: s}, Key: key, Value: value}
	s.values.init(&t.Memory, &t.Types, value)
	return t
}

// Get returns the value and whether there is one.
func (s *keyValue[K, V]) Get(key K) (V, bool) {
	name := s.keys.encode(key)
	value, cell, at, ok := s.rows.Last(name)
	s.rows.Note(name, at, ok, state.Reads)
	ok = ok && !s.rows.Gone(at)
	return s.values.get(name, value, cell, ok), ok
}

// Entry returns the value together with the time of its last write.
func (s *keyValue[K, V]) Entry(key K) (Entry[K, V], bool) {
	v, at, ok := s.Last(key)
	if !ok || s.rows.Gone(at) {
		return Entry[K, V]{}, false
	}
	return Entry[K, V]{Key: key, Value: v, Time: time.UnixMilli(at)}, true
}

// Put sets the value.
func (s *keyValue[K, V]) Put(key K, value V) { s.put(key, value, s.rows.Env().Now()) }

// PutAt sets the value and its time.
func (s *keyValue[K, V]) PutAt(key K, value V, at time.Time) { s.put(key, value, at.UnixMilli()) }

// put encodes the value before it looks for the row: Blind may add a row without value, which must
// not stay if the serde fails.
func (s *keyValue[K, V]) put(key K, value V, at int64) {
	var e rows.Entry
	name := s.keys.encode(key)
	b := s.values.prepare(name, value)
	s.rows.NoteWrite()
	s.rows.NoteBlind(name)
	s.rows.Blind(&e, name)
	s.values.put(&e, value, b, at)
}

// Delete removes the entry.
func (s *keyValue[K, V]) Delete(key K) {
	name := s.keys.encode(key)
	s.rows.NoteWrite()
	s.rows.NoteBlind(name)
	s.rows.Set(name, nil, s.rows.Env().Now())
}

// Update replaces the value by the result of f, which may use the store.
func (s *keyValue[K, V]) Update(key K, f func(old V, ok bool) (V, bool)) {
	var e rows.Entry
	name := s.keys.encode(key)
	value, cell, at, ok := s.rows.Open(&e, name)
	s.rows.Note(name, at, ok, state.Reads)
	ok = ok && !s.rows.Gone(at)
	if v, keep := f(s.values.get(e.Name(), value, cell, ok), ok); keep {
		s.rows.NoteWrite()
		s.rows.NoteBlind(e.Name())
		s.values.put(&e, v, s.values.prepare(e.Name(), v), s.rows.Env().Now())
	} else if _, _, _, has := s.rows.Read(&e); has {
		s.rows.NoteWrite()
		s.rows.NoteBlind(e.Name())
		s.rows.Write(&e, nil, s.rows.Env().Now())
	}
}

// Lookup returns the value and its time. It also returns the expired entry for which Env.Deleted is
// being called.
func (s *keyValue[K, V]) Lookup(key K) (v V, at int64, ok bool) {
	name := s.keys.encode(key)
	value, cell, at, ok := s.rows.Last(name)
	s.rows.Note(name, at, ok, state.Reads)
	if !ok || s.rows.Gone(at) && !s.rows.IsShown(name) {
		return v, 0, false
	}
	return s.values.get(name, value, cell, true), at, true
}

// Last returns the value and its time, even if the entry has expired.
func (s *keyValue[K, V]) Last(key K) (V, int64, bool) {
	name := s.keys.encode(key)
	value, cell, at, ok := s.rows.Last(name)
	s.rows.Note(name, at, ok, state.Reads)
	return s.values.get(name, value, cell, ok), at, ok
}

// Encoded returns the encoded value.
func (s *keyValue[K, V]) Encoded(key K) (value []byte, ok bool) {
	value, _, ok = s.rows.Get(s.keys.encode(key))
	return value, ok
}

// Modify replaces the value by the result of f. An entry that has expired is removed first.
func (s *keyValue[K, V]) Modify(key K, f func(old V, at int64, ok bool) (V, int64, bool)) {
	var e rows.Entry
	name := s.keys.encode(key)
	value, cell, at, ok := s.rows.Renew(&e, name)
	s.rows.Note(e.Name(), at, ok, state.Reads|state.Writes)
	s.values.modify(&e, value, cell, at, ok, f)
}

// DecodeKey decodes a key.
func (s *keyValue[K, V]) DecodeKey(name []byte) (K, error) { return s.keys.serde.Decode(name) }

// Range visits keys in ascending order.
func (s *keyValue[K, V]) Range(from, to K) iter.Seq2[K, V] { return s.between(from, to, false) }

// RangeBackward visits keys in descending order.
func (s *keyValue[K, V]) RangeBackward(from, to K) iter.Seq2[K, V] { return s.between(from, to, true) }

//go:noinline
func (s *keyValue[K, V]) between(from, to K, reverse bool) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		first := bytes.Clone(s.keys.encode(from))
		s.each(first, append(bytes.Clone(s.keys.encode(to)), 0), reverse, yield)
	}
}

// Prefix visits the keys whose encoded form starts with prefix.
//
//go:noinline
func (s *keyValue[K, V]) Prefix(prefix []byte) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { s.each(prefix, element.After(prefix), false, yield) }
}

// EachWithTime visits the values of Prefix with the times of their last writes.
func (s *keyValue[K, V]) EachWithTime(prefix []byte, yield func(V, int64) bool) {
	s.rows.Scan(prefix, element.After(prefix), false, func(f rows.Found) bool {
		return yield(s.values.get(f.Name, f.Value, f.Cell, true), f.At)
	})
}

// All visits all entries.
func (s *keyValue[K, V]) All() iter.Seq2[K, V] { return s.Prefix(nil) }

func (s *keyValue[K, V]) each(from, to []byte, reverse bool, yield func(K, V) bool) {
	s.rows.Scan(from, to, reverse, func(f rows.Found) bool {
		return yield(s.keys.decode(f.Name), s.values.get(f.Name, f.Value, f.Cell, true))
	})
}

// Len returns the exact number of entries.
func (s *keyValue[K, V]) Len() int64 { return s.rows.Len() }
