package readers

import (
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// This file decides what becomes of a record whose time is missing, or is dated ahead.
//
// A missing time is estimated from the log, because a replay must agree. A future date is replaced
// only where no operator uses it, or next week's price would hold at once. reconcile and backfill
// cannot match output events by a replaced time.

// withoutTime takes the current record if it has no event time. ok is false if it was dropped.
func (t *Set) withoutTime(i int, r *input.Record) (e input.EventTime, ok bool) {
	in := t.env.Sub.Inputs[i]
	e = input.EventTime{At: -1}
	if in.EstimatesMissingTimes() {
		e = t.estimate(i, r)
	}
	switch {
	case !t.returnTo(i, r, &e.Behind):
		return e, false
	case t.exceedsMaxAhead(i, e.At):
		return t.datedAhead(i, r)
	case e.At < 0 && in.IgnoresTime && in.EstimatesMissingTimes():
		return t.redated(i, r)
	case e.At < 0:
		t.env.Drops.Of(in.Node, "no_time").Drop(t.env.Current.Rec())
		return e, false
	}
	e.Wall = t.wallOfPlaces(&e)
	return e, true
}

// estimate returns the time of order.Source.Estimate. It may peek at the records behind.
func (t *Set) estimate(i int, r *input.Record) input.EventTime {
	var behind order.Behind
	if t.env.Queues.HasTurns(i) {
		behind = t.lookAhead(i, &input.EventTime{At: -1})
	}
	return input.EventTime{At: t.env.Queues.Estimate(i, r, behind), Behind: behind, IsEstimated: true}
}

// datedAhead takes the current record if its date is wrong. ok is false if it was dropped.
func (t *Set) datedAhead(i int, r *input.Record) (e input.EventTime, ok bool) {
	in := t.env.Sub.Inputs[i]
	if !in.ReplacesFutureTimes() {
		t.env.Drops.Of(in.Node, "ahead").Drop(t.env.Current.Rec())
		return e, false
	}
	return t.redated(i, r)
}

// redated returns a time that brokers accept, for a record whose time no operator uses. In a
// backlog the next record gives it. The wall clock would put the rest of the partition after all
// others. ok is false if the record was dropped.
func (t *Set) redated(i int, r *input.Record) (e input.EventTime, ok bool) {
	estimate := t.estimate(i, r)
	e = input.EventTime{At: order.AtMost(estimate.At, t.env.Wall()), Behind: estimate.Behind, IsRedated: true}
	e.Wall = t.wallOfPlaces(&e)
	return e, t.returnTo(i, r, &e.Behind)
}

// JudgeInTurn is called with ordering before the head of an input is taken. If its date is wrong,
// it drops the record or gives it another time, and returns true. That waits for the record's turn,
// because the date may have come by then.
func (t *Set) JudgeInTurn(i int) bool {
	e := t.env.Queues.HeadTime(i)
	if !e.Behind.MayBeWrong() {
		return false
	}
	if !e.Behind.IsWrongInTurn(e.At, t.env.Wall()) || !e.Behind.IsWrongInTurn(e.At, t.checkedWall(e.At)) {
		t.env.Queues.AcceptDate(i)
		return false
	}
	r := t.env.Queues.Head(i)
	t.beginDecoding(i, r)
	redated, ok := t.datedAhead(i, r)
	if ok {
		t.env.Queues.SetTime(i, redated)
	} else {
		t.popHead(i)
	}
	return true
}

// exceedsMaxAhead reports whether an event time of an input is further ahead than Config.MaxAhead.
func (t *Set) exceedsMaxAhead(i int, at int64) bool {
	if t.env.MaxAhead <= 0 || !order.ExceedsMaxAhead(at, t.env.Wall(), t.env.MaxAhead) {
		return false
	}
	// The end of the input may pass the wall clock. What tasks upstream then send would be lost.
	isResultOfEnd := t.env.Sub.Inputs[i].HasUpstream() && at <= t.env.Clocks.View().FurthestGoal()
	return !isResultOfEnd && order.ExceedsMaxAhead(at, t.checkedWall(at), t.env.MaxAhead)
}

// checkedWall returns the wall clock, after the driver has made sure that it is not slow. at
// is the date that seems to be ahead.
func (t *Set) checkedWall(at int64) int64 {
	if t.env.CheckWall != nil {
		t.env.CheckWall(at)
	}
	return t.env.Wall()
}

// restoredTime returns the time of a row that is restored from its source topic, for the event
// time of its record. ok is false if that record was dropped when it was processed. partitionTime
// is the committed one.
func (t *Set) restoredTime(i int, r *input.Record, at, partitionTime int64) (_ int64, ok bool) {
	in := t.env.Sub.Inputs[i]
	switch {
	case at < 0:
		ok = in.EstimatesMissingTimes()
	case t.wasAhead(i, r, at, partitionTime):
		ok = in.ReplacesFutureTimes()
	default:
		return at, true
	}
	// The estimate is gone, but was no later than this. Had a record been taken, the partition would
	// have a time.
	return order.AtMost(r.Time, partitionTime), ok && partitionTime >= 0
}

// wasAhead reports whether a record was dated ahead when it was processed.
func (t *Set) wasAhead(i int, r *input.Record, at, partitionTime int64) bool {
	if partitionTime >= 0 { // had the record been taken with its time, this would be at least that
		return t.env.MaxAhead > 0 && at > partitionTime
	}
	// All records so far were dropped, or the offset has no metadata. So only the date can tell.
	isPastTimestamp := t.env.Sub.Inputs[i].DropsWrongDates && order.ExceedsMaxAhead(at, r.Time, t.env.MaxAhead)
	return isPastTimestamp || order.ExceedsMaxAhead(at, t.env.Wall(), t.env.MaxAhead)
}
