package operator

import (
	"reflect"

	"github.com/kolkstreams/kolk/internal/codec/deep"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/window"
)

// SessionAggregate is an aggregate for each key and session. Several streams may feed it.
type SessionAggregate[K comparable, A any] struct {
	WindowOutput[K, A]
	Rows state.Sessions[K, A]
	Spec span.Sessions
	// Passing is nil unless a join watches the updates. A merged session is in the store while the
	// deletes of those that it replaces are sent. So its update counts as passing from then on.
	Passing *Passing[window.Key[K], A]

	isMutable bool // user functions can change aggregates in place
	kept      *rows.Keeper
}

// NewSessionAggregate prepares s for a task.
func NewSessionAggregate[K comparable, A any](
	t *engine.Context, n *graph.Node, s SessionAggregate[K, A],
) *SessionAggregate[K, A] {
	s.isMutable = !deep.IsShareable(reflect.TypeFor[A]())
	s.setTime(t, span.Add(s.Spec.Gap(), s.Spec.Grace()))
	if s.Final != nil {
		rows := s.Rows
		s.final = &finalResults[K, A]{node: n, task: t, next: s.Final, sent: t.Carried().OperatorClock(s.Store), inclusive: 1,
			closing: func(after, at int64) (from, to int64) { return after, at - 1 },
			first:   rows.First, finalCursor: newFinalCursor(t, s.Store, rows.Cursor())}
	}
	s.final.register(s.time, t, n, s.delay)
	return &s
}

// oldValue returns a Change with the stored value of a session as its old value.
func (s *SessionAggregate[K, A]) oldValue(k K, x *session[A]) (c Change[A]) {
	switch {
	case !s.Old:
	case s.isMutable: // a function may have changed x.value in place
		s.kept.SkipOld()
		c.Old, c.HasOld = s.Rows.Lookup(k, x.start, x.end)
	default:
		c.Old, c.HasOld = x.value, true
	}
	return c
}

// SessionFold describes how values are added to an aggregate, and how the aggregates of two
// sessions are merged.
type SessionFold[K comparable, V, A any] struct {
	Fold[K, V, A]
	// Merge returns the aggregate of two sessions. As in Kafka Streams, the first call gets the
	// initial aggregate as earlier, unless First is set.
	Merge func(k K, earlier, later A) A
}

// AggregateSessions returns the function that adds the records of one stream to sessions. n is the
// stream's node. A failure of a function in fold is reported for n.
func AggregateSessions[K comparable, V, A any](
	s *SessionAggregate[K, A], n *graph.Node, fold SessionFold[K, V, A],
) engine.Receive[K, V] {
	t := s.task
	noKeys, late, expired := t.Drops().Of(n, string(processor.NullKey)), t.Drops().Of(n, string(processor.Late)),
		t.Drops().Of(n, string(processor.Expired))
	s.kept = keep(t, n, s.Rows, false)
	cut := t.Drops().Misses(n, string(processor.Cut), "")
	m := &merger[K, V, A]{fold: fold, isNull: IsNull[A]()}
	m.limit, m.limited = s.Spec.Limit()
	found := func(start, end int64, value A) bool {
		if end >= m.closed {
			m.found = append(m.found, session[A]{start, end, value})
		}
		return true
	}
	// The new session is stored before the sessions that it replaces are deleted. So they stay if a
	// function fails or if the store refuses the new session.
	admitted := false
	run := guarded(t, n, func() {
		m.merge()
		if admitted = true; m.isNull == nil || !m.isNull(m.sum) {
			admitted = s.Rows.Put(m.key, m.start, m.end, m.sum)
		}
	})
	recordsIn, overtaken := t.Drops().Node(n).OwnRecordsIn(), t.Drops().Node(n).Overtaken()
	return func(r *engine.Rec, k K, v V) {
		*recordsIn++
		if r.NullKey {
			noKeys.Drop(r)
			return
		}
		at, gap := r.Time, s.Spec.Gap()
		m.closed = s.observe(r)
		t.Current().SetNode(n)
		m.reset(k, v, at)
		s.kept.Borrow(true)
		s.Rows.Find(k, max(0, span.Sub(at, gap)), span.Add(at, gap), found)
		near := len(m.found)
		m.chooseSessions()
		if m.end < m.closed {
			s.kept.Borrow(false)
			late.Drop(r)
			return
		}
		if near > 0 && len(m.found) == 0 {
			cut.Miss(r)
		}
		if m.end > at {
			*overtaken++
		}
		same := Change[A]{} // the old value of the session with the same start and end, if there is one
		for i := range m.found {
			if x := &m.found[i]; x.start == m.start && x.end == m.end {
				same = s.oldValue(k, x)
			}
		}
		done := run(r)
		if s.kept.Borrow(false); !done {
			return
		}
		if !admitted {
			expired.Drop(r)
			return
		}
		if s.Passing == nil {
			s.sendMerged(r, n, m, same)
			return
		}
		c := Change[A]{Old: same.Old, HasOld: same.HasOld, New: m.sum, HasNew: m.isNull == nil || !m.isNull(m.sum)}
		s.Passing.while(InWindow(k, m.start, m.end), c, func() { s.sendMerged(r, n, m, same) })
	}
}

// sendMerged sends the new session, and deletes the sessions that it replaces. same is the old
// value of the session with the same start and end.
func (s *SessionAggregate[K, A]) sendMerged[V any](r *engine.Rec, n *graph.Node, m *merger[K, V, A], same Change[A]) {
	t, k, at, headers := s.task, m.key, r.Time, r.Headers
	t.Current().SetNode(n)
	r.Headers = nil // as in Kafka Streams: the update comes from all records of the session
	c := Change[A]{New: m.sum, HasNew: m.isNull == nil || !m.isNull(m.sum)}
	for i := range m.found {
		x := &m.found[i]
		if m.keepsSession() { // the session keeps its start and end, and gets another value
			c.Old, c.HasOld = same.Old, same.HasOld
			break
		}
		deleted := same
		if x.start != m.start || x.end != m.end {
			deleted = s.oldValue(k, x)
			s.Rows.Remove(k, x.start, x.end)
		}
		r.Time = x.end
		s.Next(r, InWindow(k, x.start, x.end), deleted)
		r.Time = at
		t.Current().SetNode(n)
	}
	if !c.HasNew {
		s.Rows.Remove(k, m.start, m.end)
	}
	s.windowUpdated(m.end)
	r.Time = m.end
	s.Next(r, InWindow(k, m.start, m.end), c)
	r.Time, r.Headers = at, headers
}

type session[A any] struct {
	start, end int64
	value      A
}

// merger builds one session from a record and the sessions that it joins.
type merger[K comparable, V, A any] struct {
	fold    SessionFold[K, V, A]
	isNull  func(A) bool
	limit   int64
	limited bool

	closed     int64 // sessions that end before this time are closed and do not change any more
	key        K
	value      V
	at         int64
	found      []session[A]
	start, end int64
	sum        A
}

func (m *merger[K, V, A]) reset(k K, v V, at int64) {
	clear(m.found)
	m.key, m.value, m.at, m.found, m.start, m.end = k, v, at, m.found[:0], at, at
}

// chooseSessions selects the sessions that are merged with the record. Without a limit these are
// all sessions in found. With a limit the merged session might become too long. Then chooseSessions
// first takes the session that contains the record. After that it takes the others from the
// earliest on, as long as they fit.
func (m *merger[K, V, A]) chooseSessions() {
	if !m.limited {
		for _, x := range m.found {
			m.start, m.end = min(m.start, x.start), max(m.end, x.end)
		}
		return
	}
	for _, x := range m.found {
		if x.start <= m.at && m.at <= x.end {
			m.start, m.end = x.start, x.end
			break
		}
	}
	kept := m.found[:0]
	for _, x := range m.found {
		if start, end := min(m.start, x.start), max(m.end, x.end); end-start <= m.limit || start == m.start && end == m.end {
			m.start, m.end = start, end
			kept = append(kept, x)
		}
	}
	clear(m.found[len(kept):])
	m.found = kept
}

// keepsSession reports whether the record only changes the value of a session that has the record's
// time as start and end.
func (m *merger[K, V, A]) keepsSession() bool {
	return len(m.found) == 1 && m.start == m.end
}

func (m *merger[K, V, A]) merge() {
	var sum A
	has := m.fold.First == nil
	if has && m.fold.Start != nil {
		sum = m.fold.Start()
	}
	for _, x := range m.found {
		if has {
			sum = m.fold.Merge(m.key, sum, x.value)
		} else {
			sum, has = x.value, true
		}
	}
	if has {
		m.sum = m.fold.Add(m.key, m.value, sum)
	} else {
		m.sum = m.fold.First(m.value)
	}
}
