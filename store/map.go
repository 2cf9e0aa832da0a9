package store

import (
	"bytes"
	"iter"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
	"github.com/kolkstreams/kolk/internal/state/element"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/serde"
)

// MapHandle declares a store of maps. Many goroutines may use it. The zero value names no store,
// and Build rejects it.
type MapHandle[K, E comparable, V any] struct{ base }

// NewMap declares a store that has a map for each key, from elements of type E to values. Use it in
// place of a Go map in a value: each element is a row of its own, so a map may have any size.
//
// A TTL counts for each element from its last write. The number of FiniteKeys or Expect is that of
// the rows: one for each element, and one for each key. Name and keys are as for NewKeyValue.
// Elements follow the rules for keys, and their serde cannot use a schema registry. They are
// ordered by their encoded form. A key and an element may have 63,973 bytes together.
func NewMap[K, E comparable, V any](
	name string, key serde.Serde[K], element serde.Serde[E], value serde.Serde[V], bound Bound, opts ...Option,
) MapHandle[K, E, V] {
	d, elements := &state.Decl{Name: name, Kind: collection.MapKind}, codecOf(element)
	declare(d, codecOf(key), codecOf(value), &bound, opts, openMap[K, E, V], readElements[K, E, V](elements))
	declareElements(d, elements)
	return MapHandle[K, E, V]{base{hook: state.HookOf(d)}}
}

func (h MapHandle[K, E, V]) opens() *Map[K, E, V]          { return nil }
func (h MapHandle[K, E, V]) reads() ElementReader[K, E, V] { return nil }
func (h MapHandle[K, E, V]) readNone(v state.View) any     { return readElements[K, E, V](nil)(unnamed(v)) }

// Map is a store of maps as a processor sees it. The rules of KeyValue for failures, copies and
// loops hold here too. Only All and Clear take longer if a map is larger.
type Map[K, E comparable, V any] struct {
	rows     *collection.Map
	names    names[K]
	elements keys[E]
	values   elementValues[V]
}

func openMap[K, E comparable, V any](d *state.Decl, env state.Env, key, value *codec) state.Live {
	m := &Map[K, E, V]{rows: collection.NewMap(d, env)}
	m.names.keys = keys[K]{serde: key.serde.(serde.Serde[K]), m: &m.rows.Memory}
	m.elements = keys[E]{serde: d.Elements.Serde.(serde.Serde[E]), m: &m.rows.Memory}
	m.values = elementValues[V]{serde: value.serde.(serde.Serde[V]), m: &m.rows.Memory}
	m.rows.Processor = m
	return m.rows
}

// Get returns the value of an element, and whether there is one.
func (m *Map[K, E, V]) Get(key K, element E) (value V, ok bool) {
	name := m.names.of(key, m.elements.encode(element))
	b, at, ok := m.rows.Get(name)
	m.rows.Note(name, at, ok, state.Reads)
	if ok {
		value = m.values.decode(name, b)
	}
	return value, ok
}

// Put sets the value of an element, and reports whether the map has gained it. A value that the
// serde writes as null deletes the element.
func (m *Map[K, E, V]) Put(key K, element E, value V) (isNew bool) {
	name := m.names.of(key, m.elements.encode(element))
	return m.rows.Put(name, m.values.encode(name, value))
}

// Delete deletes an element, and reports whether there was one.
func (m *Map[K, E, V]) Delete(key K, element E) bool {
	return m.rows.Delete(m.names.of(key, m.elements.encode(element)))
}

// Len returns the number of elements of a key. Expired ones count until they are deleted, which
// takes up to about an eighth of the TTL.
func (m *Map[K, E, V]) Len(key K) int { return int(m.rows.Count(m.names.prefix(key))) }

// All visits the elements of a key, in the order of their encoded bytes.
func (m *Map[K, E, V]) All(key K) iter.Seq2[E, V] {
	return func(yield func(E, V) bool) {
		prefix := bytes.Clone(m.names.prefix(key))
		m.rows.Scan(prefix, element.After(prefix), false, func(f rows.Found) bool {
			return yield(m.elements.decode(f.Name[len(prefix):]), m.values.decode(f.Name, f.Value))
		})
	}
}

// Clear deletes all elements of a key. The deletes must fit into one transaction.
func (m *Map[K, E, V]) Clear(key K) { m.rows.Clear(m.names.prefix(key)) }
