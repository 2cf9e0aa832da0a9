package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// With ordering, the Kafka timestamp of a tombstone under TimedBy is part of its partition's time,
// because a restore goes by that. But it moves no clock and raises no limit: in an import, it would
// empty all stores with a TTL, and close all windows.

// estimateOfHead returns how far such a tombstone moves the clocks of operators.
func (src *sources) estimateOfHead(input int) int64 {
	at := max(src.partitionTime(input), 0) // a clock without a time counts as holding nothing
	if s := src.queues.HeadStamp(input); s.LeadsTimers() {
		return max(at, s.Time)
	}
	return at
}

// headTime returns the time to which the decoded head of an input moves the clocks of the task.
func (src *sources) headTime(input int) int64 {
	t := src.queues.HeadTime(input)
	if t.HasOtherClock && src.isOrdered {
		return min(t.At, src.partitionTime(input))
	}
	return t.At
}

// partitionTime returns how far the records that were taken from an input have moved them.
func (src *sources) partitionTime(input int) int64 {
	at := src.queues.PartitionTime(input)
	if at <= src.inputs[input].otherTime && src.isOrdered {
		return src.trustedTime(input)
	}
	return at
}

// committedTime is partitionTime for the metadata of an offset.
func (src *sources) committedTime(m *meta.Meta) int64 {
	if src.isOrdered {
		return m.Marked().Trusted.Or(m.PartitionTime)
	}
	return m.PartitionTime
}

// passesOn reports whether a time is that of the present record, as the task has read it.
func (ag *agenda) passesOn(at int64) bool { return at == ag.current.Rec().Time && ag.hasRead(at) }

// hasRead reports whether the task has taken a record of at least some time. Unlike newest, that
// counts the timestamps of tombstones.
func (ag *agenda) hasRead(at int64) bool {
	for i := range ag.sub.Inputs {
		if at <= ag.queues.PartitionTime(i) {
			return true
		}
	}
	return false
}

// limitOperators says how far the present record may move the clocks of operators.
func (ag *agenda) limitOperators(most int64) { ag.most = most }

// noteChosen takes a time that user code gives to a record. It ignores one that may follow from the
// timestamp of a tombstone, and one past all those: either would make the clocks believe them.
func (ag *agenda) noteChosen(at int64) {
	if at <= max(ag.chosen, ag.newest) || !ag.hasRead(at) {
		return
	}
	if was := ag.current.Rec().Time; was != at && ag.believedTime(was) == was {
		ag.chosen = at
	}
}

// believedTime returns how far a record with an event time moves the clock of an operator.
func (ag *agenda) believedTime(at int64) int64 {
	if at > ag.newest && ag.most == Never && ag.isTimeOfTombstone(at) {
		return 0 // moves no clock, but gives a new one a time, or its item would never be due
	}
	return min(at, ag.most)
}

// isTimeOfTombstone reports whether a time can only follow from the timestamp of a tombstone: the
// task has read that far, but its rows, its clocks and its user code are well behind. Such a time
// outlives the step of its tombstone in an operator that holds records, in a call and in an
// aggregate. One that is less far ahead is believed, like that of a producer with a fast clock.
func (ag *agenda) isTimeOfTombstone(at int64) bool {
	near := span.Sub(at, order.ClockSkew)
	if near <= max(ag.newest, ag.chosen) || !ag.hasRead(at) {
		return false
	}
	// A place or a nudge may have taken a clock there, whose results have such times.
	return !slices.ContainsFunc(ag.times, func(c *Clock) bool { return c.Received() >= near }) &&
		!slices.ContainsFunc(ag.taskClocks, func(c *taskClock) bool { return c.Now() >= near })
}

// PlaceOfTombstone reports whether the present record has the timestamp of an imported tombstone as
// its event time. place is then its estimate, or 0 if the step of the tombstone is over.
func (op *Operators) PlaceOfTombstone(at int64) (place int64, isImported bool) {
	place = op.agenda.believedTime(at)
	return place, place < span.Sub(at, order.ClockSkew) && op.agenda.hasRead(at)
}
