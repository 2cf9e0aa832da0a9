package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// decodeHead decodes records until one is not dropped or the queue is empty.
func (t *Task) decodeHead(i int) {
	for r := t.queues.Undecoded(i); r != nil; r = t.queues.Undecoded(i) {
		e, ok := t.decodeWithTime(i, r)
		if ok {
			t.queues.SetTime(i, e)
			return
		}
		t.popHead(i)
		if t.queues.IsSorted(i) {
			return // the next record needs a permit of its own
		}
	}
}

// decodeWithTime decodes the head of an input. ok is false if the record was dropped.
func (t *Task) decodeWithTime(i int, r *Record) (e input.EventTime, ok bool) {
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

// prepareTurn is called under Ordered before the head of an input is taken. It reports whether it
// has done a step of its own, so that the task must choose again.
func (t *Task) prepareTurn(i int) bool {
	// The drop waits for the record's turn, because a later record may still show that its date is
	// right.
	e := t.queues.HeadTime(i)
	if e.Behind.MayBeWrongInTurn() && e.Behind.IsWrongInTurn(e.At, t.env.Wall(), t.env.MaxIdle) {
		t.beginDecoding(i, t.queues.Head(i))
		t.dropAhead(i)
		t.popHead(i)
		return true
	}
	return t.announce(i)
}

// dropAhead drops the current record.
func (t *Task) dropAhead(i int) {
	t.drops.Of(t.Sub.Inputs[i].Node, "ahead").Drop(t.current.Rec())
}

// decode is Reader.Decode with the checks of the task.
func (t *Task) decode(i int, r *Record) (at int64, ok bool) {
	s := &t.sources[i]
	t.drops.NoteTimestamp(i, r.Time)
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

// peekTime is Reader.Peek with MaxAhead. An outage ends the call of Process.
func (t *Task) peekTime(i int, r *Record) (at int64, err error) {
	t.beginDecoding(i, r)
	at, err = t.sources[i].reader.Peek(r)
	if current.IsOutage(err) {
		t.isDecoding = true // so the driver tries again
		current.Fatal(t.current.Wrap("decode", t.Sub.Inputs[i].Node, err))
	}
	if err != nil || t.exceedsMaxAhead(i, at) {
		return -1, err
	}
	return at, nil
}

// peekAt tells the queues what time a record past the limit of a pause will have.
func (t *Task) peekAt(i int, r *Record) {
	at, err := t.peekTime(i, r)
	if err != nil { // it fails in its turn, and a corrected build may give it any time
		t.queues.CutAtLastPlace(i)
		return
	}
	var e input.EventTime
	if at >= 0 {
		e = t.eventTime(i, at)
	}
	if at < 0 || e.Behind.IsWrongDate() { // it will be dropped
		t.queues.SkipUnpeeked(i)
		return
	}
	t.queues.CutAt(i, e)
}

// beginDecoding makes a record of an input the current one.
func (t *Task) beginDecoding(i int, r *Record) {
	t.hasOtherClock = false
	t.current.BeginDecoding(i, r)
	t.current.SetNode(t.Sub.Inputs[i].Node)
}

// eventTime returns what the queues need to know of the time that a reader has just returned. It
// may peek at the records behind.
func (t *Task) eventTime(i int, at int64) input.EventTime {
	e := input.EventTime{At: at, HasOtherClock: t.hasOtherClock}
	if !t.queues.HasTurns(i) {
		return e
	}
	e.Wall = t.wallOfPlaces(e)
	look, behind := t.queues.LookAhead(i, e)
	for k := 0; look.IsOpen() && k < len(behind); k++ {
		at, _ := t.peekTime(i, &behind[k]) // the record fails in its turn
		look.See(input.EventTime{At: at, HasOtherClock: t.hasOtherClock}.Of(&behind[k]))
	}
	e.Behind = look.Behind
	return e
}

// wallOfPlaces returns order.Rules.Wall for a record.
func (t *Task) wallOfPlaces(e input.EventTime) int64 {
	needed := span.Sub(e.At, t.env.Leeway+order.Tolerance)
	if e.HasOtherClock { // its place may be later than its time
		needed = Never
	}
	return max(t.wallPast(needed)+t.env.Leeway, 1)
}

// exceedsMaxAhead reports whether Env.MaxAhead drops an input's record with an event time.
func (t *Task) exceedsMaxAhead(i int, at int64) bool {
	if t.env.MaxAhead <= 0 || !order.ExceedsMaxAhead(at, t.env.Wall(), t.env.MaxAhead) {
		return false
	}
	// The end of the input may pass the wall clock. What tasks upstream then send would be lost.
	isResultOfEnd := t.Sub.Inputs[i].HasUpstream() && at <= t.ending.furthestGoal()
	return !isResultOfEnd
}

// NextTime returns the event time of an input's next record, and whether its queue has one.
func (t *Task) NextTime(i int) (at int64, ok bool, err error) {
	if !t.queues.IsDecoded(i) {
		defer t.recoverError("process", &err)
		t.decodeHead(i)
	}
	return t.queues.HeadTime(i).At, t.queues.IsDecoded(i), nil
}

// NoteOtherClock is called in Reader.Decode if the record's time is not by the clock of its topic.
// Under TimedBy, a tombstone has only its Kafka timestamp. Operators get that time, but no other
// partition takes it.
func (t *Context) NoteOtherClock() { t.hasOtherClock = true }

// EndSnapshot says that the record which is being decoded is no row of a database's snapshot.
func (t *Context) EndSnapshot() { t.queues.EndLoad(t.current.Rec().Input, t.current.Rec().Offset) }

// PartitionTime returns the largest event time, in ms, that the partition of the record which is
// being decoded has had; -1 if it has had none.
func (t *Context) PartitionTime() int64 { return t.queues.PartitionTime(t.current.Rec().Input) }
