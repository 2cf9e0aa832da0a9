package store

import (
	"iter"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/serde"
)

// ListHandle declares a store of lists. Many goroutines may use it. The zero value names no store,
// and Build rejects it.
type ListHandle[K comparable, V any] struct{ base }

// NewList declares a store that has a list for each key. Use it in place of a slice in a value:
// each element is a row of its own, so a list may have any length.
//
// A TTL counts for each element from the time of its record, or from that of an earlier element if
// that is later. So elements expire in the order of the list. The number of FiniteKeys or Expect is
// that of the rows: one for each element, and one for each key. Name and keys are as for
// NewKeyValue, but a key may have at most 63,973 bytes.
//
// With kolk.AtLeastOnce, a list may have elements twice or in another order after a crash, and
// removed elements may reappear.
func NewList[K comparable, V any](
	name string, key serde.Serde[K], value serde.Serde[V], bound Bound, opts ...Option,
) ListHandle[K, V] {
	d, positions := &state.Decl{Name: name, Kind: collection.ListKind}, codecOf(serde.Int64())
	declare(d, codecOf(key), codecOf(value), &bound, opts, openList[K, V], readElements[K, int64, V](positions))
	declareElements(d, positions)
	return ListHandle[K, V]{base{hook: state.HookOf(d)}}
}

func (h ListHandle[K, V]) opens() *List[K, V]                { return nil }
func (h ListHandle[K, V]) reads() ElementReader[K, int64, V] { return nil }
func (h ListHandle[K, V]) readNone(v state.View) any {
	return readElements[K, int64, V](nil)(unnamed(v))
}

// List is a store of lists as a processor sees it. The rules of KeyValue for failures, copies and
// loops hold here too. Only All, Backward and Clear take longer if a list is longer. Expired
// elements are not part of a list.
type List[K comparable, V any] struct {
	rows   *collection.List
	names  names[K]
	values elementValues[V]
}

func openList[K comparable, V any](d *state.Decl, env state.Env, key, value *codec) state.Live {
	l := &List[K, V]{rows: collection.NewList(d, env)}
	l.names.keys = keys[K]{serde: key.serde.(serde.Serde[K]), m: &l.rows.Memory}
	l.values = elementValues[V]{serde: value.serde.(serde.Serde[V]), m: &l.rows.Memory}
	l.rows.Processor = l
	return l.rows
}

// Append adds a value at the end of the list of a key. If the serde writes the value as null, the
// record fails.
func (l *List[K, V]) Append(key K, value V) {
	prefix := l.names.prefix(key)
	b := l.values.encode(prefix, value)
	if b == nil {
		l.rows.Refuse("the serde encodes a value for key %v as null, and a list has no null elements", key)
	}
	l.rows.Append(prefix, b)
}

// Len returns the length of the list of a key.
func (l *List[K, V]) Len(key K) int { return int(l.rows.Count(l.names.prefix(key))) }

// At returns the value with an index, and whether there is one. The first has the index 0, and the
// last also -1.
func (l *List[K, V]) At(key K, i int) (value V, ok bool) {
	name, b, ok := l.rows.At(l.names.prefix(key), int64(i))
	if ok {
		value = l.values.decode(name, b)
	}
	return value, ok
}

// RemoveFirst removes and returns the first value, if there is one.
func (l *List[K, V]) RemoveFirst(key K) (V, bool) {
	value, ok := l.At(key, 0)
	l.rows.Remove(l.names.buf, false)
	return value, ok
}

// RemoveLast removes and returns the last value, if there is one.
func (l *List[K, V]) RemoveLast(key K) (V, bool) {
	value, ok := l.At(key, -1)
	l.rows.Remove(l.names.buf, true)
	return value, ok
}

// All visits the values of a key with their indexes, from the first to the last.
func (l *List[K, V]) All(key K) iter.Seq2[int, V] { return l.each(key, false) }

// Backward is like All, from the last to the first.
func (l *List[K, V]) Backward(key K) iter.Seq2[int, V] { return l.each(key, true) }

func (l *List[K, V]) each(key K, reverse bool) iter.Seq2[int, V] {
	return func(yield func(int, V) bool) {
		l.rows.Each(l.names.prefix(key), reverse, func(i int64, f rows.Found) bool {
			return yield(int(i), l.values.decode(f.Name, f.Value))
		})
	}
}

// Clear deletes the list of a key. The deletes must fit into one transaction.
func (l *List[K, V]) Clear(key K) { l.rows.Clear(l.names.prefix(key)) }
