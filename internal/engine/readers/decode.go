package readers

import (
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// DecodeHead decodes records until one is not dropped or the queue is empty.
func (t *Set) DecodeHead(i int) {
	for r := t.env.Queues.Undecoded(i); r != nil; r = t.env.Queues.Undecoded(i) {
		var e input.EventTime
		ok := t.decodeWithTime(i, r, &e)
		if ok {
			e.NotBefore = placeOfCopy(r)
			t.env.Queues.SetTime(i, e)
			return
		}
		t.popHead(i)
		if t.env.Queues.IsSorted(i) {
			return // the next record needs a permit of its own
		}
	}
}

// decodeWithTime decodes the head of an input, and sets e. ok is false if the record was dropped.
func (t *Set) decodeWithTime(i int, r *input.Record, e *input.EventTime) (ok bool) {
	at, ok := t.decode(i, r)
	switch {
	case !ok:
	case at < 0:
		*e, ok = t.withoutTime(i, r)
	case t.exceedsMaxAhead(i, at):
		*e, ok = t.datedAhead(i, r)
	default:
		t.setTime(i, at, e)
		ok = t.returnTo(i, r, &e.Behind)
		if ok && e.Behind.IsWrongDate() {
			*e, ok = t.datedAhead(i, r)
		}
	}
	return ok
}

// returnTo decodes a record again if a lookahead has given the reader another one. It returns
// false if the record was dropped.
func (t *Set) returnTo(i int, r *input.Record, behind *order.Behind) bool {
	if !behind.HasSeenRecords() {
		return true
	}
	_, ok := t.decode(i, r)
	return ok
}

// decode is Reader.Decode with the checks of the task.
func (t *Set) decode(i int, r *input.Record) (at int64, ok bool) {
	s := &t.sources[i]
	t.env.Drops.NoteTimestamp(i, r.Time)
	t.beginDecoding(i, r)
	if t.isDuplicate(i, r) || t.isReplacedOrigin() {
		t.env.Drops.Of(t.env.Sub.Inputs[i].Node, "duplicate").Drop(t.env.Current.Rec())
		return 0, false
	}
	isMisplaced := s.guard.Trips(r.Key)
	if isMisplaced {
		t.stopIfGrown(i)
	}
	t.isDecoding = true
	at, ok = s.reader.Decode(r)
	t.isDecoding = false
	return at, ok
}

// peekTime is Reader.Peek with MaxAhead. It returns -1 for a record that has a bad time, or fails
// in its turn. An outage ends the call of Process.
func (t *Set) peekTime(i int, r *input.Record) int64 {
	t.beginDecoding(i, r)
	if t.isDuplicate(i, r) {
		return -1
	}
	at, err := t.sources[i].reader.Peek(r)
	if current.IsOutage(err) {
		t.isDecoding = true // so the driver tries again
		current.Fatal(t.env.Current.Wrap("decode", t.env.Sub.Inputs[i].Node, err))
	}
	if err != nil || t.exceedsMaxAhead(i, at) {
		return -1
	}
	return at
}

// beginDecoding makes a record of an input the current one.
func (t *Set) beginDecoding(i int, r *input.Record) {
	t.hasOtherClock = false
	t.env.Current.BeginDecoding(i, r)
	t.env.Current.SetNode(t.env.Sub.Inputs[i].Node)
}

// setTime fills in what the queues need to know of the time that a reader has just returned. It may
// peek at the records behind.
func (t *Set) setTime(i int, at int64, e *input.EventTime) {
	e.At, e.HasOtherClock = at, t.hasOtherClock
	if t.env.Queues.IsSorted(i) {
		e.HasOtherClock = t.env.Queues.HeadStamp(i).Flags&order.OtherClock != 0
	}
	if t.env.Queues.HasTurns(i) {
		e.Wall = t.wallOfPlaces(e)
		e.Behind = t.lookAhead(i, e)
	}
}

// lookAhead peeks at the records behind the one that is being decoded, as far as they matter.
func (t *Set) lookAhead(i int, e *input.EventTime) order.Behind {
	return t.env.Queues.LookAhead(i, e, func(r *input.Record) order.Times {
		peeked := input.EventTime{At: t.peekTime(i, r)}
		peeked.HasOtherClock = t.hasOtherClock // only now is it that of r
		return peeked.Of(r)
	})
}

// wallOfPlaces returns order.Rules.Wall for a record.
func (t *Set) wallOfPlaces(e *input.EventTime) int64 {
	needed := span.Sub(e.At, t.env.Leeway+order.Tolerance)
	if e.HasOtherClock { // its place may be later than its time
		needed = clocks.Never
	}
	return max(t.env.Clocks.WallPast(needed)+t.env.Leeway, 1)
}

// NoteOtherClock is called in Reader.Decode if the record's time is not by the clock of its topic.
// Under TimedBy, a tombstone has only its Kafka timestamp. Operators get that time, but no other
// partition takes it.
func (t *Set) NoteOtherClock() { t.hasOtherClock = true }

// EndSnapshot says that the record which is being decoded is no row of a database's snapshot.
func (t *Set) EndSnapshot() {
	t.env.Queues.EndLoad(t.env.Current.Rec().Input, t.env.Current.Rec().Offset)
}

// PartitionTime is clocks.View.PartitionTime for the input of the record which is being decoded.
func (t *Set) PartitionTime() int64 {
	return t.env.Clocks.View().PartitionTime(t.env.Current.Rec().Input)
}
