package store

import (
	"iter"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/window"
)

// Session is a session store as a processor sees it. A value has a key, a start and an end, both
// included. As with KeyValue, the store belongs to the task, methods return no error, and values
// are copies. Loops see the store as it was when they began.
//
// A session expires when its end is behind the largest end that was written, by the retention or
// more. Reads do not see an expired session. A write to one is dropped and counted under "expired".
// Writing a session that starts before 1970, or ends before it starts, makes the record fail.
type Session[K comparable, V any] interface {
	// Get returns the value of exactly this session, and whether there is one.
	Get(key window.Key[K]) (V, bool)
	// Put sets the value. Storing a nil pointer deletes the session. The store does not merge
	// sessions: delete those that become part of a longer one.
	Put(key window.Key[K], value V)
	// Delete deletes exactly this session.
	Delete(key window.Key[K])
	// Find visits the sessions of one key that overlap [from, to], ordered by end, then by start.
	Find(key K, from, to time.Time) iter.Seq2[window.Key[K], V]
	// FindBackward visits the same sessions in descending order.
	FindBackward(key K, from, to time.Time) iter.Seq2[window.Key[K], V]
	// Range visits the sessions that All visits, but only for keys whose encoded form lies between
	// those of first and last, both included.
	Range(first, last K, from, to time.Time) iter.Seq2[window.Key[K], V]
	// All visits the sessions of all keys that end in [from, to], ordered by end, then by start,
	// then by encoded key.
	All(from, to time.Time) iter.Seq2[window.Key[K], V]
	// Len returns the number of sessions. Expired sessions count until a checkpoint removes them.
	Len() int64
}

// sessions is the front of a session store for operators.
type sessions[K comparable, V any] timed[K, V]

var _ state.Sessions[string, int] = (*sessions[string, int])(nil)

func openSession[K comparable, V any](d *state.Decl, env state.Env, key, value *codec) state.Live {
	s := openTimed[K, V](d, env, key, value)
	s.rows.Fronts = state.Fronts{Operator: (*sessions[K, V])(s), Processor: Session[K, V]((*sessionView[K, V])(s))}
	return s.rows
}

// Lookup returns the value of exactly this session.
func (s *sessions[K, V]) Lookup(key K, start, end int64) (V, bool) {
	value, _, ok := (*timed[K, V])(s).lookup(key, rows.Place{At: end, From: start})
	return value, ok
}

// Find visits one key's sessions.
func (s *sessions[K, V]) Find(key K, from, to int64, visit func(start, end int64, value V) bool) {
	s.rows.Each(rows.Query{Key: s.keys.encode(key), Lo: from, Hi: math.MaxInt64, Until: to}, func(f rows.Found) bool {
		_, p := s.rows.Split(f.Name)
		return visit(p.From, p.At, s.values.get(f.Name, f.Value, f.Cell, true))
	})
}

// Put sets the value of a session. It returns false if the session has expired.
func (s *sessions[K, V]) Put(key K, start, end int64, value V) bool {
	if start > end {
		s.rows.Refuse("a session from %d to %d ends before it starts", start, end)
	}
	return (*timed[K, V])(s).set(key, rows.Place{At: end, From: start}, value)
}

// Remove deletes exactly this session.
func (s *sessions[K, V]) Remove(key K, start, end int64) {
	unset(s.rows, s.keys.encode(key), rows.Place{At: end, From: start})
}

// First returns the earliest end of a session that is not before from.
func (s *sessions[K, V]) First(from int64) (end int64, ok bool) { return s.rows.First(from) }

// Cursor returns a cursor without entries.
//
//go:noinline
func (s *sessions[K, V]) Cursor() state.Cursor[K, V] {
	return &cursor[K, V]{(*timed[K, V])(s), s.rows.Cursor()}
}

// sessionView is the front of a session store for processors.
type sessionView[K comparable, V any] timed[K, V]

// Get returns the value.
func (v *sessionView[K, V]) Get(k window.Key[K]) (V, bool) {
	return (*sessions[K, V])(v).Lookup(k.Key, k.Start().UnixMilli(), k.End().UnixMilli())
}

// Put sets the value.
func (v *sessionView[K, V]) Put(k window.Key[K], value V) {
	v.rows.NoteWrite()
	countExpired(v.rows, (*sessions[K, V])(v).Put(k.Key, k.Start().UnixMilli(), k.End().UnixMilli(), value))
}

// Delete removes the session.
func (v *sessionView[K, V]) Delete(k window.Key[K]) {
	p := rows.Place{At: k.End().UnixMilli(), From: k.Start().UnixMilli()}
	v.rows.NoteWrite()
	countExpired(v.rows, unset(v.rows, v.keys.encode(k.Key), p))
}

// Find visits one key's sessions.
func (v *sessionView[K, V]) Find(key K, from, to time.Time) iter.Seq2[window.Key[K], V] {
	return (*timed[K, V])(v).find(overlapping(from, to, false), &key, nil)
}

// FindBackward visits one key's sessions in descending order.
func (v *sessionView[K, V]) FindBackward(key K, from, to time.Time) iter.Seq2[window.Key[K], V] {
	return (*timed[K, V])(v).find(overlapping(from, to, true), &key, nil)
}

// Range visits the sessions of some keys.
func (v *sessionView[K, V]) Range(first, last K, from, to time.Time) iter.Seq2[window.Key[K], V] {
	return (*timed[K, V])(v).find(during(from, to, false), &first, &last)
}

// All visits the sessions of all keys.
func (v *sessionView[K, V]) All(from, to time.Time) iter.Seq2[window.Key[K], V] {
	return (*timed[K, V])(v).find(during(from, to, false), nil, nil)
}

// Len returns the number of sessions.
func (v *sessionView[K, V]) Len() int64 { return v.rows.Len() }

func overlapping(from, to time.Time, backward bool) rows.Query {
	return rows.Query{Lo: from.UnixMilli(), Hi: math.MaxInt64, Until: to.UnixMilli(), Backward: backward}
}
