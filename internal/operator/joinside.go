package operator

import (
	"fmt"
	"iter"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/operator/buffer"
	"github.com/kolkstreams/kolk/internal/state/rows"
	"github.com/kolkstreams/kolk/internal/state/span"
	"github.com/kolkstreams/kolk/processor"
)

// joinWaits is what both sides of a join of two streams share: the stream time, and the records
// that wait for a partner. It does not know their types.
type joinWaits struct {
	task      *engine.Context
	spec      span.Join
	unmatched *buffer.Unmatched // nil for an inner join
	time      *clocks.Clock
	work      *clocks.Item
	// With UnmatchedLate: the time of the oldest waiting record as Kafka Streams tracks it; -1 if
	// it tracks none. Otherwise minTime is nil.
	minTime *int64
	sides   [2]joinHalf // by buffer.Side
}

// joinHalf is what does not depend on a type in one side of a join of two streams.
type joinHalf struct {
	join          *joinWaits
	side          buffer.Side
	node          *graph.Node
	own, other    *buffer.Join
	before, after int64 // a partner's time is from at-before to at+after
	// send sends a record that has waited in vain. It is nil if unmatched records are not sent.
	send func(r *engine.Rec, key, value []byte)
	// looksAgain is set at-least-once, where a waiting record may have a partner after all.
	looksAgain          bool
	nullValues, expired *drops.Counter
	nullKeys, closed    *drops.Misses
}

func newJoinWaits(
	t *engine.Context, n *graph.Node, store string, spec span.Join, unmatched *buffer.Unmatched, isLate bool,
) *joinWaits {
	j := &joinWaits{task: t, spec: spec, unmatched: unmatched, time: t.Clocks().Time(store, timeSuffix)}
	j.sides[buffer.Left] = joinHalf{join: j, side: buffer.Left, before: spec.Before(), after: spec.After()}
	j.sides[buffer.Right] = joinHalf{join: j, side: buffer.Right, before: spec.After(), after: spec.Before()}
	if isLate {
		j.minTime = t.Carried().OperatorClock(store + ":least")
	}
	timer := clocks.Item{Node: n, Time: j.time}
	if unmatched != nil {
		timer.Due, timer.Run, timer.Hold = j.due, j.sendDue, j.oldest
		timer.Last = j.lastDue
	}
	if unmatched != nil && isLate {
		timer.Overdue = j.overdue
	}
	j.work = t.Clocks().AddItem(timer)
	return j
}

// open completes a side. n is the node that gets its records.
func (j *joinWaits) open(side buffer.Side, n *graph.Node, own, other *buffer.Join, sendsUnmatched bool) *joinHalf {
	t, h := j.task, &j.sides[side]
	t.Clocks().TakeTimeFrom(own.Name(), j.time, 0)
	h.node, h.own, h.other, h.looksAgain = n, own, other, t.Env().KeepsAborted
	h.nullValues, h.expired = t.Drops().Of(n, string(processor.NullValue)), t.Drops().Of(n, string(processor.Expired))
	h.nullKeys = newMisses(t, n, processor.NullKey, !sendsUnmatched)
	h.closed = newMisses(t, n, processor.Closed, !sendsUnmatched)
	if sendsUnmatched {
		j.work.SideWaits[side] = span.Add(span.Add(h.after, j.spec.Grace()), 1) // see also overdue
	}
	return h
}

// waitsUntil returns the last stream time at which an unmatched record waits for a partner.
func (j *joinWaits) waitsUntil(row buffer.Row) int64 {
	return span.Add(span.Add(row.Time, j.sides[row.Side()].after), j.spec.Grace())
}

// due returns the stream time at which the first waiting record must be sent without a partner.
func (j *joinWaits) due() int64 {
	due := int64(never)
	for _, side := range []buffer.Side{buffer.Left, buffer.Right} {
		if row, ok := j.unmatched.First(side); ok {
			due = min(due, span.Add(j.waitsUntil(row), 1))
		}
	}
	return due
}

// oldest returns the time of the oldest record that waits for a partner.
func (j *joinWaits) oldest() int64 {
	at := int64(never)
	for _, side := range []buffer.Side{buffer.Left, buffer.Right} {
		if row, ok := j.unmatched.First(side); ok {
			at = min(at, row.Time)
		}
	}
	return at
}

// overdue names the rows that sendDueLate has left behind. The clock does not tell which they are.
func (j *joinWaits) overdue(side int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, row := range j.unmatched.Sorted() {
			if int(row.Side()) == side && j.waitsUntil(row) < j.time.Now() && !yield(j.unmatched.CountedName(row)) {
				return
			}
		}
	}
}

// sendDue sends the unmatched records whose waiting time is over, ordered by time. At equal times
// the right side comes first; within a side, records are ordered by key.
func (j *joinWaits) sendDue(r *engine.Rec) {
	now := j.time.Now()
	first := func(side buffer.Side) (_ buffer.Row, isDue bool) {
		row, ok := j.unmatched.First(side)
		return row, ok && j.waitsUntil(row) < now
	}
	for {
		row, isDue := first(buffer.Right)
		if left, ok := first(buffer.Left); ok && (!isDue || left.Time < row.Time) {
			row = left
		} else if !isDue {
			return
		}
		// The partners that sendRow looks for would expire before the next step.
		if !j.sides[row.Side()].looksAgain && j.work.Yield() {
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
func (j *joinWaits) sendDueLate(r *engine.Rec, wait int64) {
	now := j.time.Now()
	if *j.minTime < 0 && j.oldest() != never { // an earlier build had no UnmatchedLate, or ignored it
		*j.minTime = j.oldest()
	}
	if *j.minTime < 0 || span.Add(span.Add(*j.minTime, wait), j.spec.Grace()) >= now {
		return
	}
	*j.minTime = -1
	var waits [2]bool
	for _, row := range j.unmatched.Sorted() {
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
//
// At-least-once, a task may die after it has written that a record is unmatched, and before it has
// committed. The next task then processes the record again, and perhaps a partner before it. The
// record then finds this partner at once. Nothing deletes it from the unmatched records, because
// usually it would not be there. So sendRow looks for a partner again.
func (j *joinWaits) sendRow(r *engine.Rec, row buffer.Row) {
	h, key := &j.sides[row.Side()], row.Key()
	values := j.unmatched.Take(row, r.Time)
	if h.looksAgain && len(h.partners(key, row.Time)) > 0 {
		return
	}
	j.task.Current().SetNode(h.node)
	saved := r.Keep(row.Time, r.Headers)
	for value, err := range values {
		if err != nil {
			fatalUnreadable(j.task, j.unmatched.Name(), string(key), err)
		}
		h.send(r, key, value)
	}
	*r = saved
}

// partners returns the partners of a record. They are valid until the next call.
func (h *joinHalf) partners(key []byte, at int64) []rows.Partner {
	return h.other.Find(key, span.Sub(at, h.before), span.Add(at, h.after))
}

// partnersOfNew is partners for a record that has just come.
func (h *joinHalf) partnersOfNew(key []byte, at int64) []rows.Partner {
	j, from := h.join, span.Sub(at, h.before)
	if now := j.time.Now(); at < span.Sub(now, j.spec.Grace()) {
		from = max(from, j.task.Clocks().HorizonOfLog(h.other.Name(), now))
	}
	return h.other.Find(key, from, span.Add(at, h.after))
}

// observe moves stream time to that of a record, and sends what has waited long enough.
func (h *joinHalf) observe(r *engine.Rec) {
	j := h.join
	j.task.Current().SetNode(h.node)
	if j.work.HasYielded() && (r.Time != j.time.Received() || j.minTime != nil) {
		j.work.Finish()
	}
	if j.time.Observe(r.Time) && j.unmatched != nil && j.minTime == nil {
		j.sendDue(r)
		j.task.Current().SetNode(h.node)
	}
}

// admit reports whether a record with a key is to be joined.
func (h *joinHalf) admit(r *engine.Rec, key, value []byte, isNull bool) bool {
	j := h.join
	if err := rows.CheckJoin(key, value); err != nil {
		j.task.Drops().Fail("process", h.node, r, err)
		return false
	}
	if isNull {
		h.own.Skip(key, r.Time)
		h.nullValues.Drop(r)
		return false
	}
	// Kafka Streams looks for expired unmatched records only when a record has the latest time so
	// far.
	if j.minTime != nil && j.unmatched != nil && r.Time == j.time.Received() {
		j.sendDueLate(r, h.after)
		j.task.Current().SetNode(h.node)
	}
	return true
}

// isClosed reports whether the waiting time of a record is over.
func (h *joinHalf) isClosed(at int64) bool {
	return span.Add(span.Add(at, h.after), h.join.spec.Grace()) < h.join.time.Now()
}

// wait stores a record that has no partner yet.
func (h *joinHalf) wait(at int64, key, value []byte) {
	j := h.join
	j.unmatched.Add(at, h.side, key, value, at)
	if j.minTime != nil && (*j.minTime < 0 || at < *j.minTime) {
		*j.minTime = at
	}
}

// keep keeps a record for its future partners. isLost says that the record is too late for any
// result.
func (h *joinHalf) keep(r *engine.Rec, key, value []byte, at int64, isLost bool) {
	switch _, expired := h.own.Put(key, value, at); {
	case expired:
		h.expired.Drop(r)
	case isLost:
		h.closed.Miss(r)
	}
}

// failEncoding fails a record whose key or value cannot be encoded.
func (h *joinHalf) failEncoding(r *engine.Rec, what string, err error) {
	h.join.task.Drops().Fail("process", h.node, r, fmt.Errorf("encode the %s for store %q: %w", what, h.own.Name(), err))
}

// failDecoding stops the task because a stored key or value cannot be decoded.
func (h *joinHalf) failDecoding(store string, key []byte, what string, err error) {
	fatalUnreadable(h.join.task, store, string(key), fmt.Errorf("decode the %s: %w", what, err))
}
