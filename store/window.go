package store

import (
	"iter"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/window"
)

// Window is a window store as a processor sees it. A value has a key and the start of a window. As
// with KeyValue, the store belongs to the task, methods return no error, and values are copies.
// Loops see the store as it was when they began.
//
// A window expires when its start is behind the largest start that was written, by the retention or
// more. Reads do not see an expired window. A write to one is dropped and counted under "expired".
// Starts are cut to whole milliseconds. Writing a window that starts before 1970 makes the record
// fail.
type Window[K comparable, V any] interface {
	// Get returns the value of the window that starts at start, and whether there is one.
	Get(key K, start time.Time) (V, bool)
	// Put sets the value. Storing a nil pointer deletes the value.
	Put(key K, start time.Time, value V)
	// Delete deletes the value, if there is one.
	Delete(key K, start time.Time)
	// Fetch visits the windows of one key that start in [from, to], ordered by start.
	Fetch(key K, from, to time.Time) iter.Seq2[window.Key[K], V]
	// FetchBackward visits the same windows in descending order.
	FetchBackward(key K, from, to time.Time) iter.Seq2[window.Key[K], V]
	// Range visits the windows that All visits, but only for keys whose encoded form lies between
	// those of first and last, both included.
	Range(first, last K, from, to time.Time) iter.Seq2[window.Key[K], V]
	// All visits the windows of all keys that start in [from, to], ordered by start, then by
	// encoded key.
	All(from, to time.Time) iter.Seq2[window.Key[K], V]
	// Len returns the number of windows. Expired windows count until a checkpoint removes them.
	Len() int64
}

// windows is the front of a window store for operators.
type windows[K comparable, V any] timed[K, V]

var _ state.Windows[string, int] = (*windows[string, int])(nil)

func openWindow[K comparable, V any](d *state.Decl, env state.Env, key, value *codec) state.Live {
	s := openTimed[K, V](d, env, key, value)
	s.rows.Fronts = state.Fronts{Operator: (*windows[K, V])(s), Processor: Window[K, V]((*windowView[K, V])(s))}
	return s.rows
}

// Lookup returns the value of a window and the time of its last write.
func (s *windows[K, V]) Lookup(key K, start int64) (V, int64, bool) {
	return (*timed[K, V])(s).lookup(key, rows.Place{At: start})
}

// Modify replaces the value of a window by the result of f.
func (s *windows[K, V]) Modify(key K, start int64, f func(old V, at int64, ok bool) (V, int64, bool)) bool {
	p := rows.Place{At: start}
	if !s.rows.Admits(p) {
		return false
	}
	var e rows.Entry
	value, cell, at, ok := s.rows.Open(&e, s.keys.encode(key), p)
	s.values.modify(&e, value, cell, at, ok, f)
	return true
}

// Fetch visits one key's windows.
func (s *windows[K, V]) Fetch(key K, from, to int64, backward bool, visit func(start int64, value V, at int64) bool) {
	q := rows.Query{Key: s.keys.encode(key), Lo: from, Hi: to, Until: math.MaxInt64, Backward: backward}
	s.rows.Each(q, func(f rows.Found) bool {
		_, p := s.rows.Split(f.Name)
		return visit(p.At, s.values.get(f.Name, f.Value, f.Cell, true), f.At)
	})
}

// First returns the earliest start of a window that is not before from.
func (s *windows[K, V]) First(from int64) (start int64, ok bool) { return s.rows.First(from) }

// Cursor returns a cursor without entries.
//
//go:noinline
func (s *windows[K, V]) Cursor() state.Cursor[K, V] {
	return &cursor[K, V]{(*timed[K, V])(s), s.rows.Cursor()}
}

// windowView is the front of a window store for processors.
type windowView[K comparable, V any] timed[K, V]

// Get returns the value.
func (v *windowView[K, V]) Get(key K, start time.Time) (V, bool) {
	value, _, ok := (*timed[K, V])(v).lookup(key, startsAt(start))
	return value, ok
}

// Put sets the value.
func (v *windowView[K, V]) Put(key K, start time.Time, value V) {
	v.rows.NoteWrite()
	countExpired(v.rows, (*timed[K, V])(v).set(key, startsAt(start), value))
}

// Delete removes the value.
func (v *windowView[K, V]) Delete(key K, start time.Time) {
	v.rows.NoteWrite()
	countExpired(v.rows, unset(v.rows, v.keys.encode(key), startsAt(start)))
}

// Fetch visits one key's windows.
func (v *windowView[K, V]) Fetch(key K, from, to time.Time) iter.Seq2[window.Key[K], V] {
	return (*timed[K, V])(v).find(during(from, to, false), &key, nil)
}

// FetchBackward visits one key's windows in descending order.
func (v *windowView[K, V]) FetchBackward(key K, from, to time.Time) iter.Seq2[window.Key[K], V] {
	return (*timed[K, V])(v).find(during(from, to, true), &key, nil)
}

// Range visits the windows of some keys.
func (v *windowView[K, V]) Range(first, last K, from, to time.Time) iter.Seq2[window.Key[K], V] {
	return (*timed[K, V])(v).find(during(from, to, false), &first, &last)
}

// All visits the windows of all keys.
func (v *windowView[K, V]) All(from, to time.Time) iter.Seq2[window.Key[K], V] {
	return (*timed[K, V])(v).find(during(from, to, false), nil, nil)
}

// Len returns the number of windows.
func (v *windowView[K, V]) Len() int64 { return v.rows.Len() }

func startsAt(start time.Time) rows.Place { return rows.Place{At: start.UnixMilli()} }
