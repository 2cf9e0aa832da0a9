package operator

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/buffer"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/span"
	"github.com/kolkstreams/kolk/processor"
	"github.com/kolkstreams/kolk/serde"
)

// StreamJoin is the join of two streams in one task. It holds the state that both sides share.
type StreamJoin[K comparable, R any] struct {
	// Store is the name of the left side's store. The join's stream time is committed under this
	// name.
	Store string
	Spec  span.Join
	Key   serde.Serde[K]
	// Unmatched is the store of unmatched records. It is nil for an inner join.
	Unmatched *buffer.Unmatched
	// UnmatchedLate delays unmatched records as long as Kafka Streams does.
	UnmatchedLate bool
	// Next receives the results.
	Next engine.Receive[K, R]

	task *engine.Task
	time *engine.OperatorTime
	work *engine.Work
	// With UnmatchedLate: the time of the oldest waiting record as Kafka Streams tracks it; -1 if
	// it tracks none.
	minTime *int64
	sides   [2]unmatchedSide[K] // by buffer.Side
}

// unmatchedSide says how the unmatched records of one side are sent.
type unmatchedSide[K comparable] struct {
	node *engine.Node
	wait int64 // how long a record waits for a partner, in ms, without grace
	send func(r *engine.Rec, k K, value []byte)
	// hasPartner reports whether a record has a partner after all. It is nil under exactly-once,
	// where a stored record has none.
	hasPartner func(key []byte, at int64) bool
}

// NewStreamJoin completes j for a task. n is the node that sends the results.
func NewStreamJoin[K comparable, R any](t *engine.Task, n *engine.Node, j StreamJoin[K, R]) *StreamJoin[K, R] {
	j.task, j.time = t, t.Time(j.Store, timeSuffix)
	j.sides[buffer.Left].wait, j.sides[buffer.Right].wait = j.Spec.After(), j.Spec.Before()
	if j.UnmatchedLate {
		j.minTime = t.Clock(j.Store + ":least")
	}
	if j.Unmatched == nil {
		j.work = t.AddEventTimer(engine.EventTimer{Node: n, Time: j.time})
	} else {
		j.work = t.AddEventTimer(engine.EventTimer{Node: n, Time: j.time, Due: j.due, Run: j.sendDue})
	}
	return &j
}

// waitsUntil returns the last stream time at which an unmatched record waits for a partner.
func (j *StreamJoin[K, R]) waitsUntil(row *buffer.Row) int64 {
	return span.Add(span.Add(row.Time, j.sides[row.Side()].wait), j.Spec.Grace())
}

// due returns the stream time at which the first waiting record must be sent without a partner.
func (j *StreamJoin[K, R]) due() int64 {
	due := int64(never)
	for _, side := range []buffer.Side{buffer.Left, buffer.Right} {
		if row := j.Unmatched.First(side); row != nil {
			due = min(due, span.Add(j.waitsUntil(row), 1))
		}
	}
	return due
}

// sendDue sends the unmatched records whose waiting time is over, ordered by time. At equal times
// the right side comes first; within a side, records are ordered by key.
func (j *StreamJoin[K, R]) sendDue(r *engine.Rec) {
	now := j.time.Now()
	isDue := func(row *buffer.Row) bool { return row != nil && j.waitsUntil(row) < now }
	for {
		row, left := j.Unmatched.First(buffer.Right), j.Unmatched.First(buffer.Left)
		switch {
		case !isDue(row) && !isDue(left):
			return
		case !isDue(row), isDue(left) && left.Time < row.Time:
			row = left
		}
		// The partners that hasPartner looks for would expire before the next step.
		if j.sides[row.Side()].hasPartner == nil && j.work.Pause() {
			return
		}
		j.sendRow(r, row)
	}
}

// sendDueLate is sendDue at the moments at which Kafka Streams sends unmatched records. wait is how
// long a record of the present side waits, without grace.
//
// Kafka Streams searches the store only when the waiting time of a record at j.minTime is over. A
// search ends at the last row, or earlier once it has found a waiting record on each side.
// j.minTime is then the time of the row at which the search ended. Records before that row may
// still wait. They are not looked at again until the time of that row is over too, so some records
// wait up to twice as long as necessary.
func (j *StreamJoin[K, R]) sendDueLate(r *engine.Rec, wait int64) {
	now := j.time.Now()
	if *j.minTime < 0 || span.Add(span.Add(*j.minTime, wait), j.Spec.Grace()) >= now {
		return
	}
	*j.minTime = -1
	var waits [2]bool
	for _, row := range j.Unmatched.Sorted() {
		*j.minTime = row.Time
		if waits[buffer.Left] && waits[buffer.Right] {
			return
		}
		if j.waitsUntil(row) >= now {
			waits[row.Side()] = true
			continue
		}
		j.sendRow(r, row)
	}
}

// sendRow deletes a row of unmatched records and sends its records.
func (j *StreamJoin[K, R]) sendRow(r *engine.Rec, row *buffer.Row) {
	side := &j.sides[row.Side()]
	if side.hasPartner != nil && side.hasPartner(row.Key(), row.Time) {
		j.Unmatched.Remove(row.Time, row.Side(), row.Key(), r.Time)
		return
	}
	j.task.SetNode(side.node)
	k, err := j.Key.Decode(row.Key())
	if err != nil {
		fatalUnreadable(j.task, j.Unmatched.Name(), string(row.Key()), fmt.Errorf("decode the key: %w", err))
	}
	values := j.Unmatched.Take(row, r.Time)
	saved := r.Keep(row.Time, r.Headers)
	for value, err := range values {
		if err != nil {
			fatalUnreadable(j.task, j.Unmatched.Name(), string(row.Key()), err)
		}
		side.send(r, k, value)
	}
	*r = saved
}

// JoinSide describes one side of a join of two streams.
type JoinSide[V any] struct {
	Side    buffer.Side
	Records *buffer.Join
	Value   serde.Serde[V]
	// RawKey and RawValue report whether the source's bytes of the key or value can be stored as
	// they are, without encoding them again.
	RawKey, RawValue bool
	// SendsUnmatched reports whether unmatched records of this side are sent.
	SendsUnmatched bool
}

// sideJoin joins the records of one side with those of the other.
type sideJoin[K comparable, V, V2, R any] struct {
	*StreamJoin[K, R]
	sideCounters
	node             *engine.Node
	own              JoinSide[V]
	other            JoinSide[V2]
	before, after    int64 // a partner's time is from at-before to at+after
	isNull           func(V) bool
	join             func(*engine.Rec, V, V2) (R, bool)
	unmatched        func(*engine.Rec, V) (R, bool) // nil if unmatched records are not sent
	sendWaited       engine.Receive[K, V]           // sends a record that has waited in vain
	results          []joinResult[R]
	keyBuf, valueBuf []byte
}

// sideCounters count the records of one side that are dropped or find no partner.
type sideCounters struct {
	nullValues, expired *engine.Counter
	nullKeys, closed    *engine.Misses
}

type joinResult[R any] struct {
	partnerTime int64
	value       R
}

// JoinStreams returns the function that joins the records of one side with those of the other. join
// makes the result of two partners, unmatched that of an unmatched record.
func JoinStreams[K comparable, V, V2, R any](
	j *StreamJoin[K, R], n *engine.Node, own JoinSide[V], other JoinSide[V2], join func(V, V2) R, unmatched func(V) R,
) engine.Receive[K, V] {
	t := j.task
	t.TakeTimeFrom(own.Records.Name(), j.time, 0)
	s := &sideJoin[K, V, V2, R]{
		StreamJoin: j, node: n, own: own, other: other, before: j.Spec.After(), after: j.Spec.Before(),
		isNull: IsNull[V](), join: call2(t, n, join),
		sideCounters: sideCounters{
			nullValues: t.Counter(n, string(processor.NullValue)),
			expired:    t.Counter(n, string(processor.Expired)),
			nullKeys:   newMisses(t, n, processor.NullKey, !own.SendsUnmatched),
			closed:     newMisses(t, n, processor.Closed, !own.SendsUnmatched),
		},
	}
	if own.Side == buffer.Left { // the values above are those of the right side
		s.before, s.after = s.after, s.before
	}
	if own.RawKey || own.RawValue {
		repairsOf(t).Wanted.Store(true)
	}
	j.sides[own.Side].node = n
	if own.SendsUnmatched {
		s.unmatched = call1(t, n, unmatched)
		s.sendWaited = Sending(t, n, FormatOf(j.Key), FormatOf(own.Value), func(r *engine.Rec, k K, v V) {
			t.Miss(s.closed, r)
			s.sendUnmatched(r, k, v)
		})
		j.sides[own.Side].send = s.sendStored
		if t.Env().KeepsAborted {
			j.sides[own.Side].hasPartner = s.hasPartner
		}
	}
	return s.receive
}

// hasPartner reports whether there is a partner for a stored record of this side.
//
// At-least-once, a task may die after it has written that a record is unmatched, and before it has
// committed. The next task then processes the record again, and perhaps a partner before it. The
// record then finds this partner at once. Nothing deletes it from the unmatched records, because
// usually it would not be there.
func (s *sideJoin[K, V, V2, R]) hasPartner(key []byte, at int64) bool {
	return len(s.other.Records.Find(key, span.Sub(at, s.before), span.Add(at, s.after))) > 0
}

func (s *sideJoin[K, V, V2, R]) receive(r *engine.Rec, k K, v V) {
	s.task.SetNode(s.node)
	if s.work.IsPaused() && (r.Time != s.time.Received() || s.UnmatchedLate) {
		s.work.Finish()
	}
	moved := s.time.Observe(r.Time)
	if moved && s.Unmatched != nil && !s.UnmatchedLate {
		s.sendDue(r)
		s.task.SetNode(s.node)
	}
	isNull := s.isNull != nil && s.isNull(v)
	if r.NullKey {
		s.receiveNullKey(r, k, v, isNull)
		return
	}
	key, value, err := s.encode(r, k, v, isNull)
	if err != nil {
		s.task.Fail("process", s.node, r, err)
		return
	}
	if isNull {
		s.own.Records.Skip(key, r.Time)
		s.task.Drop(s.nullValues, r)
		return
	}
	// Kafka Streams looks for expired unmatched records only when a record has the latest time so
	// far.
	if s.UnmatchedLate && s.Unmatched != nil && r.Time == s.time.Received() {
		s.sendDueLate(r, s.after)
		s.task.SetNode(s.node)
	}
	if matched, done := s.sendPairs(r, k, v, key); done {
		s.store(r, k, v, key, value, matched)
	}
}

func (s *sideJoin[K, V, V2, R]) receiveNullKey(r *engine.Rec, k K, v V, isNull bool) {
	if isNull {
		s.task.Drop(s.nullValues, r)
		return
	}
	s.task.Miss(s.nullKeys, r)
	if s.own.SendsUnmatched {
		s.work.Finish()
		s.sendUnmatched(r, k, v)
	}
}

// encode returns the bytes for the stores.
func (s *sideJoin[K, V, V2, R]) encode(r *engine.Rec, k K, v V, isNull bool) (key, value []byte, err error) {
	key, value, hasKey, hasValue := r.Strict()
	if !s.own.RawKey || !hasKey {
		if s.keyBuf, err = s.Key.Encode(s.keyBuf[:0], k); err != nil {
			return nil, nil, fmt.Errorf("encode the key for store %q: %w", s.own.Records.Name(), err)
		}
		key = s.keyBuf
	}
	if !isNull && (!s.own.RawValue || !hasValue) {
		if s.valueBuf, err = s.own.Value.Encode(s.valueBuf[:0], v); err != nil {
			return nil, nil, fmt.Errorf("encode the value for store %q: %w", s.own.Records.Name(), err)
		}
		value = s.valueBuf
	}
	return key, value, buffer.CheckJoin(key, value)
}

// sendPairs sends a result for each partner of the record. matched reports whether there is one.
// done is false if the record has failed.
func (s *sideJoin[K, V, V2, R]) sendPairs(r *engine.Rec, k K, v V, key []byte) (matched, done bool) {
	// All results are computed before the first is sent. If the user's function fails for one of
	// them, no partner has been deleted from the unmatched records yet.
	at := r.Time
	clear(s.results)
	s.results = s.results[:0]
	for _, p := range s.other.Records.Find(key, span.Sub(at, s.before), span.Add(at, s.after)) {
		partner, err := s.other.Value.Decode(p.Value)
		if err != nil {
			fatalUnreadable(s.task, s.other.Records.Name(), string(key), fmt.Errorf("decode the value: %w", err))
		}
		result, done := s.join(r, v, partner)
		if !done {
			return false, false
		}
		s.results = append(s.results, joinResult[R]{p.Time, result})
	}
	for i := range s.results {
		s.work.Finish()
		x := &s.results[i]
		if s.Unmatched != nil {
			s.Unmatched.Remove(x.partnerTime, s.other.Side, key, at)
		}
		r.Time = max(at, x.partnerTime)
		s.Next(r, k, x.value)
		r.Time = at
		s.task.SetNode(s.node)
	}
	return len(s.results) > 0, true
}

// store keeps the record for its future partners. If the record has no partner yet, it waits in
// Unmatched, or is sent because its waiting time is over.
func (s *sideJoin[K, V, V2, R]) store(r *engine.Rec, k K, v V, key, value []byte, matched bool) {
	at := r.Time
	isClosed := span.Add(span.Add(at, s.after), s.Spec.Grace()) < s.time.Now()
	switch {
	case matched || !s.own.SendsUnmatched:
	case isClosed:
		s.work.Finish()
		s.task.Miss(s.closed, r)
		if !s.sendUnmatched(r, k, v) {
			return
		}
	default:
		s.Unmatched.Add(at, s.own.Side, key, value, at)
		if s.UnmatchedLate && (*s.minTime < 0 || at < *s.minTime) {
			*s.minTime = at
		}
	}
	switch _, expired := s.own.Records.Put(key, value, at); {
	case expired:
		s.task.Drop(s.expired, r)
	case isClosed && !matched && !s.own.SendsUnmatched:
		s.task.Miss(s.closed, r)
	}
}

// sendUnmatched sends a record without a partner. It returns false if the record has failed.
func (s *sideJoin[K, V, V2, R]) sendUnmatched(r *engine.Rec, k K, v V) bool {
	result, done := s.unmatched(r, v)
	if done {
		s.Next(r, k, result)
		s.task.SetNode(s.node)
	}
	return done
}

// sendStored sends a record that has waited in Unmatched.
func (s *sideJoin[K, V, V2, R]) sendStored(r *engine.Rec, k K, value []byte) {
	v, err := s.own.Value.Decode(value)
	if err != nil {
		fatalUnreadable(s.task, s.Unmatched.Name(), fmt.Sprint(k), fmt.Errorf("decode the value: %w", err))
	}
	s.sendWaited(r, k, v)
}
