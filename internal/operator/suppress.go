package operator

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/serde"
)

// Suppression configures how Suppress holds back the updates of a table.
type Suppression[K comparable, V any] struct {
	Store        string
	Key          serde.Serde[K]
	Value        serde.Serde[V]
	Wait         int64         // how long a row waits, in ms
	Since        func(K) int64 // when a row begins to wait; if nil, at its first update
	SendsDeletes bool          // deletes are sent too
	SendsOld     bool          // sent updates have an old value: that from before the row began to wait
	Sessions     bool          // rows are sessions: only their deletes store an old value
	MaxRecords   int64         // 0 means no limit
	MaxBytes     int64         // 0 means no limit
	StopFull     bool          // a full buffer stops the application; otherwise the oldest rows are sent early
	// PassesAbsent means that a delete without an old value does not wait, unless its row does. Such
	// deletes come for any key, and would fill the buffer. For an erasure, that always holds.
	PassesAbsent bool
}

type suppressor[K comparable, V any] struct {
	Suppression[K, V]
	task   *engine.Context
	node   *graph.Node
	rows   *buffer.Suppressed
	time   *clocks.Clock
	work   *clocks.Item
	next   engine.Receive[K, Change[V]]
	isNull func(V) bool
	keyBuf []byte
	// dueRow is the row of keyBuf that wait has taken out because of isDueBefore.
	dueRow    buffer.Value
	hasDueRow bool
}

// Suppress returns the function that holds back the updates of a table. Of all updates that a row
// receives while it waits, only the last is sent.
func Suppress[K comparable, V any](
	t *engine.Context, n *graph.Node, s Suppression[K, V], next engine.Receive[K, Change[V]],
) (engine.Receive[K, Change[V]], error) {
	rows, err := Store[*buffer.Suppressed](t, s.Store)
	if err != nil {
		return nil, err
	}
	x := &suppressor[K, V]{
		Suppression: s, task: t, node: n, rows: rows, time: t.Clocks().Time(s.Store, timeSuffix),
		next: next, isNull: IsNull[V](),
	}
	var (
		rec    *engine.Rec
		key    K
		change Change[V]
		waits  bool
	)
	run := guarded(t, n, func() { waits = x.wait(rec, key, change) })
	x.work = t.Clocks().AddItem(clocks.Item{Node: n, Time: x.time, Due: x.due, Run: x.release, Hold: x.hold,
		ClosesWindows: s.Since != nil, CanFlush: s.Since == nil, Waits: s.Wait, Last: x.lastDue})
	t.Stores().Edits().EraseWith(s.Store, func(key []byte) { // it is a delete, which must not get lost
		t.Current().SetNode(n)
		x.send(t.Current().Rec(), key, true)
	})
	return func(r *engine.Rec, k K, c Change[V]) {
		rec, key, change = r, k, c
		if x.work.HasYielded() && (r.Time > x.time.Received() || x.full()) {
			x.work.Finish()
		}
		x.time.Observe(r.Time)
		ok := run(r)
		x.sendDueRow(r)
		if !ok {
			return
		}
		passes := !waits && s.SendsDeletes
		if x.release(r); passes {
			next(r, k, c)
		}
	}, nil
}

// wait stores an update in the buffer. It replaces the waiting update of the same row. It returns
// false for an update that passes.
func (s *suppressor[K, V]) wait(r *engine.Rec, k K, c Change[V]) bool {
	key, err := s.Key.Encode(s.keyBuf[:0], k)
	if err == nil && key == nil {
		err = errNullKey
	}
	if err != nil {
		current.Throw(fmt.Errorf("keep a row in store %q: encode the key: %w", s.Store, err))
	}
	s.keyBuf = key
	if s.work.HasYielded() && s.meetsDue(r, k, key) {
		s.work.Finish()
	}
	earlier, isWaiting := s.rows.Find(key)
	if isWaiting && s.isDueBefore(earlier.Since, min(r.Time, s.time.Received())) {
		s.dueRow, s.hasDueRow = s.rows.Take(key), true
		isWaiting = false
	}
	update := bufferedValue(s.task, r)
	if update.Topic == "" {
		update.Offset, update.Partition = -1, -1
	}
	update.Old = s.bytes(c.Old, (c.HasOld || c.OldIsInitial) && !(s.Sessions && c.HasNew))
	update.New = s.bytes(c.New, c.HasNew)
	erasure := r.Erasure
	if isWaiting {
		_, replaced := current.CutErasure(earlier.Headers)
		erasure = cmp.Or(erasure, replaced)
		if update.Prior, update.Since = earlier.Prior, earlier.Since; s.Since == nil {
			// Behind a limit, the first update may be from a fast partition, and this one from a slow one.
			update.Since = min(update.Since, max(r.Time, s.time.Now()))
		}
	} else if (s.PassesAbsent || erasure != nil) && !c.HasOld && !c.HasNew {
		return false
	} else if s.Since != nil {
		update.Prior, update.Since = update.Old, s.Since(k)
	} else {
		// Kafka Streams takes the old value of the changelog. Then a new window seems to have had its
		// initial value, and a session that gets another value seems to be new.
		update.Prior, update.Since = s.bytes(c.Old, c.HasOld), r.Time
	}
	if erasure != nil {
		update.Headers = erasure.Mark(update.Headers)
	}
	s.rows.Put(key, &update)
	return true
}

// isDueBefore reports whether a row that waits since a time goes before an update of it. In one log
// it does if it is due by then. The clock may be behind both, as when the wall clock has released
// them from an InOrder, and a pause of the input would decide whether the row is sent.
func (s *suppressor[K, V]) isDueBefore(since, update int64) bool {
	return s.Since == nil && since <= span.Sub(update, s.Wait) && s.task.Env().Plan.IsOneLog()
}

// sendDueRow is called after wait. Any earlier, a join that looks the row up would find the next
// update in the table upstream.
func (s *suppressor[K, V]) sendDueRow(r *engine.Rec) {
	if s.hasDueRow {
		s.hasDueRow = false
		s.sendTaken(r, s.keyBuf, &s.dueRow, false)
	}
}

// meetsDue reports whether an update would replace a row that is due, or would itself be due.
func (s *suppressor[K, V]) meetsDue(r *engine.Rec, k K, key []byte) bool {
	since := r.Time
	if earlier, ok := s.rows.Find(key); ok {
		since = earlier.Since
	} else if s.Since != nil {
		since = s.Since(k)
	}
	return since <= span.Sub(s.time.Now(), s.Wait)
}

// bufferedValue returns the value under which a record waits in a store, without its old and new
// value.
func bufferedValue(t *engine.Context, r *engine.Rec) buffer.Value {
	return buffer.Value{Time: r.Time, Offset: r.Offset, Topic: t.Current().Topic(r), Partition: t.Partition,
		Headers: r.Headers}
}

var errNullKey = errors.New("the serde returned null")

func (s *suppressor[K, V]) bytes(v V, has bool) []byte {
	if !has || s.isNull != nil && s.isNull(v) {
		return nil
	}
	b, err := s.Value.Encode(nil, v)
	if err != nil {
		current.Throw(fmt.Errorf("keep a row in store %q: encode the value: %w", s.Store, err))
	}
	return b
}

// due returns the stream time at which the oldest row has waited long enough.
func (s *suppressor[K, V]) due() int64 {
	if row, ok := s.rows.First(); ok {
		return span.Add(row.Time, s.Wait)
	}
	return never
}

func (s *suppressor[K, V]) hold() int64 {
	if s.Since != nil {
		return holdOfWindows(s.time, s.due(), s.node.Earliest)
	}
	if row, ok := s.rows.First(); ok {
		return row.Time
	}
	return never
}

// release sends the rows that have waited long enough, and the oldest rows of a full buffer.
func (s *suppressor[K, V]) release(r *engine.Rec) {
	if !s.isDue() {
		return
	}
	before := s.task.Current().SetWeight(1)
	for s.isDue() && !s.work.Yield() {
		row, _ := s.rows.First()
		s.send(r, row.Name, false)
	}
	s.task.Current().SetWeight(before)
}

// isDue reports whether the oldest row must be sent.
func (s *suppressor[K, V]) isDue() bool {
	row, ok := s.rows.First()
	switch {
	case !ok:
		return false
	case row.Time <= span.Sub(s.time.Now(), s.Wait): // Time+Wait could exceed the largest time
		return true
	case s.work.IsFlushed():
		return true
	case !s.full():
		return false
	case s.StopFull:
		rows, bytes := s.rows.Size()
		current.Fatal(fmt.Errorf("suppression %q (%s) is full: %d rows of %d bytes wait, and the limit is %s; "+
			"raise the limit, or use Final, which needs no buffer",
			s.Store, s.node.Place, rows, bytes, s.limits()))
	}
	return true
}

func (s *suppressor[K, V]) full() bool {
	rows, bytes := s.rows.Size()
	return s.MaxRecords > 0 && rows > s.MaxRecords || s.MaxBytes > 0 && bytes > s.MaxBytes
}

func (s *suppressor[K, V]) limits() string {
	switch {
	case s.MaxRecords > 0 && s.MaxBytes > 0:
		return fmt.Sprintf("%d rows and %d bytes", s.MaxRecords, s.MaxBytes)
	case s.MaxBytes > 0:
		return fmt.Sprintf("%d bytes", s.MaxBytes)
	}
	return fmt.Sprintf("%d rows", s.MaxRecords)
}

// send removes a row from the buffer and sends it, with the time and headers of its last update.
// isErased is set if the row is being erased from the buffer.
func (s *suppressor[K, V]) send(r *engine.Rec, key []byte, isErased bool) {
	update := s.rows.Take(key)
	s.sendTaken(r, key, &update, isErased)
}

func (s *suppressor[K, V]) sendTaken(r *engine.Rec, key []byte, update *buffer.Value, isErased bool) {
	if update.New == nil && !s.SendsDeletes {
		return
	}
	k, err := s.Key.Decode(key)
	if err != nil {
		s.rows.Fail("decode key %x: %w", key, err)
	}
	var c Change[V]
	c.New, c.HasNew = s.value(key, update.New)
	if s.SendsOld {
		c.Old, c.HasOld = s.value(key, update.Prior)
	}
	headers, erasure := current.CutErasure(update.Headers)
	if isErased {
		erasure = cmp.Or(erasure, r.Erasure)
	}
	saved := r.Keep(update.Time, headers)
	r.Erasure = erasure
	s.next(r, k, c)
	*r = saved
	s.task.Current().SetNode(s.node)
}

func (s *suppressor[K, V]) value(key, b []byte) (v V, has bool) {
	if b == nil {
		return v, false
	}
	v, err := s.Value.Decode(b)
	if err != nil {
		s.rows.Fail("decode the value of key %x: %w", key, err)
	}
	return v, true
}

// SuppressedLookup returns a Lookup that shows a row waiting in a suppression as it was before it
// began to wait. It shows a window that waits to close only when it has closed.
func SuppressedLookup[K comparable, V any](t *engine.Context, s Suppression[K, V], from Lookup[K, V]) Lookup[K, V] {
	rows, now := t.Stores().Named(s.Store).(*buffer.Suppressed), t.Carried().OperatorClock(s.Store+timeSuffix)
	var keyBuf []byte
	return func(r *engine.Rec, k K) (v V, at int64, ok, done bool) {
		// If both sides of a join come from one aggregate, the join can look up a new window before
		// the window is in the buffer.
		if s.Since != nil && s.Since(k) > span.Sub(*now, s.Wait) {
			return v, 0, false, true
		}
		key, err := s.Key.Encode(keyBuf[:0], k)
		if err == nil && key != nil {
			keyBuf = key
			if update, waits := rows.Find(key); waits {
				if update.Prior == nil || s.Since != nil {
					return v, 0, false, true
				}
				if v, err = s.Value.Decode(update.Prior); err != nil {
					rows.Fail("decode the value of key %x: %w", key, err)
				}
				return v, -1, true, true // the time of the prior value is unknown
			}
		}
		return from(r, k)
	}
}
