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
		e, ok := t.decodeWithTime(i, r)
		if ok {
			t.env.Queues.SetTime(i, e)
			return
		}
		t.popHead(i)
		if t.env.Queues.IsSorted(i) {
			return // the next record needs a permit of its own
		}
	}
}

// decodeWithTime decodes the head of an input. ok is false if the record was dropped.
func (t *Set) decodeWithTime(i int, r *input.Record) (e input.EventTime, ok bool) {
	at, ok := t.decode(i, r)
	if !ok {
		return e, false
	}
	e = t.eventTime(i, at)
	if e.Behind.HasSeenRecords() { // the reader has another record now
		_, ok = t.decode(i, r)
	}
	if ok && e.Behind.IsWrongDate() {
		t.dropAhead(i)
		return e, false
	}
	return e, ok
}

// DropInTurn is called with ordering before the head of an input is taken. It drops the record if
// its date is wrong, and reports whether it has. The drop waits for the record's turn, because a
// later record may still show that its date is right.
func (t *Set) DropInTurn(i int) bool {
	e := t.env.Queues.HeadTime(i)
	if !e.Behind.MayBeWrongInTurn() || !e.Behind.IsWrongInTurn(e.At, t.env.Wall(), t.env.MaxIdle) {
		return false
	}
	t.beginDecoding(i, t.env.Queues.Head(i))
	t.dropAhead(i)
	t.popHead(i)
	return true
}

// dropAhead drops the current record.
func (t *Set) dropAhead(i int) {
	t.env.Drops.Of(t.env.Sub.Inputs[i].Node, "ahead").Drop(t.env.Current.Rec())
}

// decode is Reader.Decode with the checks of the task.
func (t *Set) decode(i int, r *input.Record) (at int64, ok bool) {
	s := &t.sources[i]
	t.env.Drops.NoteTimestamp(i, r.Time)
	t.beginDecoding(i, r)
	isMisplaced := s.guard.Trips(r.Key)
	if isMisplaced {
		t.stopIfGrown(i)
	}
	t.isDecoding = true
	at, ok = s.reader.Decode(r)
	t.isDecoding = false
	if ok && t.exceedsMaxAhead(i, at) {
		t.dropAhead(i)
		return at, false
	}
	return at, ok
}

// peekTime is Reader.Peek with MaxAhead. It returns -1 for a record that is dropped or fails in its
// turn. An outage ends the call of Process.
func (t *Set) peekTime(i int, r *input.Record) int64 {
	t.beginDecoding(i, r)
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

// eventTime returns what the queues need to know of the time that a reader has just returned. It
// may peek at the records behind.
func (t *Set) eventTime(i int, at int64) input.EventTime {
	e := input.EventTime{At: at, HasOtherClock: t.hasOtherClock}
	if t.env.Sub.Inputs[i].Sorts != nil {
		e.HasOtherClock = t.env.Queues.HeadStamp(i).Flags&order.OtherClock != 0
	}
	if !t.env.Queues.HasTurns(i) {
		return e
	}
	e.Wall = t.wallOfPlaces(e)
	look, behind := t.env.Queues.LookAhead(i, e)
	for k := 0; look.IsOpen() && k < len(behind); k++ {
		at := t.peekTime(i, &behind[k])
		look.See(input.EventTime{At: at, HasOtherClock: t.hasOtherClock}.Of(&behind[k]))
	}
	e.Behind = look.Behind
	return e
}

// wallOfPlaces returns order.Rules.Wall for a record.
func (t *Set) wallOfPlaces(e input.EventTime) int64 {
	needed := span.Sub(e.At, t.env.Leeway+order.Tolerance)
	if e.HasOtherClock { // its place may be later than its time
		needed = clocks.Never
	}
	return max(t.env.Clocks.WallPast(needed)+t.env.Leeway, 1)
}

// exceedsMaxAhead reports whether Config.MaxAhead drops an input's record with an event time.
func (t *Set) exceedsMaxAhead(i int, at int64) bool {
	if t.env.MaxAhead <= 0 || !order.ExceedsMaxAhead(at, t.env.Wall(), t.env.MaxAhead) {
		return false
	}
	// The end of the input may pass the wall clock. What tasks upstream then send would be lost.
	isResultOfEnd := t.env.Sub.Inputs[i].HasUpstream() && at <= t.env.Clocks.View().FurthestGoal()
	return !isResultOfEnd
}

// NoteOtherClock is called in Reader.Decode if the record's time is not by the clock of its topic.
// Under TimedBy, a tombstone has only its Kafka timestamp. Operators get that time, but no other
// partition takes it.
func (t *Set) NoteOtherClock() { t.hasOtherClock = true }

// EndSnapshot says that the record which is being decoded is no row of a database's snapshot.
func (t *Set) EndSnapshot() {
	t.env.Queues.EndLoad(t.env.Current.Rec().Input, t.env.Current.Rec().Offset)
}

// PartitionTime returns the largest event time, in ms, that the partition of the record which is
// being decoded has had; -1 if it has had none.
func (t *Set) PartitionTime() int64 { return t.env.Queues.PartitionTime(t.env.Current.Rec().Input) }
