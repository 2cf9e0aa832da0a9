package operator

import (
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// A sliding window has the length d. There is one for each set of records that lie at most d apart.
// A record at time t is added to every existing window that contains t. It also creates the
// following windows, if they do not exist yet:
//
//   - its left window [t-d, t]
//   - its right window [t+1, t+1+d], if there are later records in it
//   - the right window of the previous record, if t is the first record in it
//
// For example, with d = 10 the records at 20 and 25 create these windows, whichever comes first:
//
//	[10, 20]  left window of 20, with 20
//	[15, 25]  left window of 25, with 20 and 25
//	[21, 31]  right window of 20, with 25
//
// A window that would start before 1970 is replaced by [0, d].

// aggregateSliding returns the function that adds the records of one stream to sliding windows.
func aggregateSliding[K comparable, V, A any](
	w *WindowAggregate[K, A], n *graph.Node, fold Fold[K, V, A],
) engine.Receive[K, V] {
	s := &slider[K, V, A]{
		inputFilter: newInputFilter[K, V](w.task, n), length: w.Spec.Size(), u: newWindowUpdate(w, n, fold),
	}
	s.found = func(start int64, value A, at int64) bool {
		s.windows = append(s.windows, slideWindow[A]{start, value, at})
		return true
	}
	s.runStoreCopy = guarded(w.task, n, func() { s.u.admitted = w.Rows.Modify(s.u.key, s.u.windowStart, s.storeCopy) })
	return s.receive
}

type slider[K comparable, V, A any] struct {
	*inputFilter[V]
	length  int64
	u       *windowUpdate[K, V, A]
	windows []slideWindow[A] // existing windows around the record
	found   func(start int64, value A, at int64) bool

	planning bool // the changes of the windows are being computed; none is stored yet
	failed   bool // a function has failed while planning

	copiedValue  A // the initial value of the record's right window
	copiedAt     int64
	runStoreCopy func(*engine.Rec) bool
}

// slideWindow is a window as it was before the record was added. at is the time of its last record.
type slideWindow[A any] struct {
	start int64
	value A
	at    int64
}

func (s *slider[K, V, A]) receive(r *engine.Rec, k K, v V) {
	if s.reject(r, v) {
		return
	}
	u, w, t := s.u, s.u.w, r.Time
	closed := w.observe(r)
	if span.Add(t, s.length) < closed {
		u.late.Drop(r)
		return
	}
	w.task.Current().SetNode(u.node)
	u.fingerprint = 0
	clear(s.windows)
	s.windows = s.windows[:0]
	if t < s.length {
		w.Rows.Fetch(k, 0, span.Add(t, 1), false, s.found)
		s.planAndAdd(r, k, v, closed, s.addEarlyRecord)
		return
	}
	w.Rows.Fetch(k, max(0, span.Sub(t, 2*s.length)), span.Add(t, 1), true, s.found)
	s.planAndAdd(r, k, v, closed, s.addRecord)
}

// planAndAdd calls add, which adds a record to its windows. If functions may fail, it first calls
// add once to plan; see update.
func (s *slider[K, V, A]) planAndAdd(
	r *engine.Rec, k K, v V, closed int64, add func(r *engine.Rec, k K, v V, closed int64),
) {
	s.u.clearPlans()
	if s.u.continues {
		s.planning, s.failed = true, false
		add(r, k, v, closed)
		if s.planning = false; s.failed {
			return
		}
	}
	add(r, k, v, closed)
}

// addRecord adds a record at time d or later. The windows are in descending order.
func (s *slider[K, V, A]) addRecord(r *engine.Rec, k K, v V, closed int64) {
	t := r.Time
	var left, right *slideWindow[A] // windows whose values the record's own windows begin with
	hasLeft, hasRight := false, false
	before := int64(-1) // time of the previous record
loop:
	for i := range s.windows {
		x := &s.windows[i]
		switch end := span.Add(x.start, s.length); {
		case x.start == t+1:
			hasRight = true
		case end > t:
			if right == nil {
				right = x
			}
			if !s.addToWindow(r, k, v, x.start, nil, closed) {
				return
			}
		case end == t:
			hasLeft = true
			if !s.addToWindow(r, k, v, x.start, nil, closed) {
				return
			}
			if x.at == t {
				return // there was a record of this time before, so all windows exist
			}
			before = x.at
		default:
			left, before = x, x.at
			break loop
		}
	}
	if !s.createRightOf(r, k, v, before, closed) {
		return
	}
	switch {
	case hasLeft:
	case s.planning && before >= 0 && before+1 == t-s.length:
	case before >= 0 && before+1 == t-s.length && t < closed:
		s.u.late.Drop(r)
	case before >= 0 && before+1 == t-s.length:
		// This left window is also the right window of the previous record, and createRightOf has
		// already added the record. Kafka Streams sends this update twice, which does no harm.
		s.u.c.New = s.reread(s.u.c.New)
		if s.u.old {
			s.u.c.Old, s.u.c.HasOld, s.u.c.OldIsInitial = s.reread(s.u.c.New), s.u.c.HasNew, false
		}
		s.u.send(r, s.u.at)
	default:
		if before < 0 || before < t-s.length {
			left = nil // it has no record of this window
		}
		if !s.addToWindow(r, k, v, t-s.length, left, closed) {
			return
		}
	}
	if !hasRight && right != nil && right.at > t {
		s.createRight(r, k, v, right)
	}
}

// reread returns the aggregate that was last sent, without the changes of operators downstream.
func (s *slider[K, V, A]) reread(sent A) A {
	if !s.u.isMutable {
		return sent
	}
	if stored, _, ok := s.u.w.Rows.Lookup(s.u.key, s.u.windowStart); ok {
		return stored
	}
	return sent
}

// addEarlyRecord adds a record before time d. The windows are in ascending order.
func (s *slider[K, V, A]) addEarlyRecord(r *engine.Rec, k K, v V, closed int64) {
	t := r.Time
	var combined, right *slideWindow[A]
	hasRight := false
	before := int64(-1)
	for i := range s.windows {
		x := &s.windows[i]
		switch {
		case x.start == 0:
			combined = x
			if x.at < t {
				before = x.at
			}
		case x.start <= t:
			right = x
			if !s.addToWindow(r, k, v, x.start, nil, closed) {
				return
			}
		default:
			hasRight = true
		}
	}
	if right == nil && combined != nil && combined.at > t {
		right = combined // it has only later records
	}
	if !hasRight && right != nil && right.at > t {
		s.createRight(r, k, v, right)
	}
	if s.createRightOf(r, k, v, before, closed) {
		s.addToWindow(r, k, v, 0, nil, closed)
	}
}

// createRightOf creates the right window of the previous record, if the window is missing and
// contains this record.
func (s *slider[K, V, A]) createRightOf(r *engine.Rec, k K, v V, before, closed int64) bool {
	start := before + 1
	if before < 0 || span.Add(start, s.length) < r.Time {
		return true
	}
	for i := range s.windows {
		if s.windows[i].start == start {
			return true
		}
	}
	return s.addToWindow(r, k, v, start, nil, closed)
}

// addToWindow adds the record to a window. If the window is new and there is a seed, its initial
// value is that of the seed.
func (s *slider[K, V, A]) addToWindow(r *engine.Rec, k K, v V, start int64, seed *slideWindow[A], closed int64) bool {
	end := span.Add(start, s.length)
	if end < closed {
		if !s.planning {
			s.u.late.Drop(r)
		}
		return true
	}
	s.u.setRecord(k, v, r.Time)
	if s.u.seeded = seed != nil; s.u.seeded {
		s.u.seed, s.u.seedStart = seed.value, seed.start
	}
	if s.planning {
		s.failed = !s.u.plan(r, start)
		return !s.failed
	}
	return s.u.apply(r, start, end)
}

// createRight creates the record's right window. from is a window that had only later records
// before this record was added, so its old value is the new window's value.
func (s *slider[K, V, A]) createRight(r *engine.Rec, k K, v V, from *slideWindow[A]) {
	if s.planning {
		return // createRight calls no user function that could fail
	}
	u, start := s.u, r.Time+1
	u.setRecord(k, v, r.Time)
	u.windowStart, u.windowEnd = start, span.Add(start, s.length)
	s.copiedValue, s.copiedAt = from.value, from.at
	if !s.runStoreCopy(r) {
		return
	}
	if !u.admitted {
		u.expired.Drop(r)
		return
	}
	u.w.windowUpdated(u.windowEnd)
	u.c = Change[A]{New: s.copiedValue, HasNew: !u.isNil(s.copiedValue)}
	u.send(r, s.copiedAt)
}

// storeCopy is called by Modify to store the copy.
func (s *slider[K, V, A]) storeCopy(A, int64, bool) (A, int64, bool) {
	return s.copiedValue, s.copiedAt, !s.u.isNil(s.copiedValue)
}
