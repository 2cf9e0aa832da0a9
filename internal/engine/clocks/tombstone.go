package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// With ordering, the Kafka timestamp of a tombstone under TimedBy is part of its partition's time,
// because a restore goes by that. But it moves no clock and raises no limit: in an import, it would
// empty all stores with a TTL, and close all windows. upstream.go tells that timestamp from other
// times once the step of the tombstone is over.

// noteTombstone takes the timestamp of such a tombstone. Those that the rows of the input have yet
// to reach are between trust.imported and otherTime. That range begins anew once the rows have
// reached all earlier tombstones.
func (src *sources) noteTombstone(input int, at int64) {
	q, first := &src.inputs[input], &src.trust.imported[input]
	if max(src.trustedTime(input), src.trust.estimate[input]) >= span.Sub(q.otherTime, order.ClockSkew) {
		*first = Never
	}
	*first, q.otherTime = min(*first, at), max(q.otherTime, at)
}

// takeEstimate returns how far such a tombstone at the head of an input moves the clocks of
// operators, and keeps that for estimatedTime.
func (src *sources) takeEstimate(input int) int64 {
	at := max(src.partitionTime(input), 0) // a clock without a time counts as holding nothing
	if s := src.queues.HeadStamp(input); s.LeadsTimers() {
		at = max(at, s.Time)
		src.trust.estimate[input] = max(src.trust.estimate[input], s.Time)
	}
	return at
}

// estimatedTime is partitionTime with the estimates of tombstones. Without them, an ordinary delete
// of a quiet table would count as imported (TestHeldTombstoneOfALiveTableClosesAWindow).
func (src *sources) estimatedTime(input int) int64 {
	return max(src.partitionTime(input), src.trust.estimate[input])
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

// believedTime returns how far a record with an event time moves the clock of an operator.
func (o *Clock) believedTime(at int64) int64 {
	ag := o.agenda
	// The first condition is only a shortcut: isTimeOfTombstone looks at this clock too.
	if at-order.ClockSkew > *o.received && ag.most == Never && ag.isTimeOfTombstone(o.link.node, at) {
		return 0 // moves no clock, but gives a new one a time, or its item would never be due
	}
	if ag.most == Never {
		return at
	}
	return min(at, ag.shifts.estimateFor(at, ag.most))
}

// PlaceOfTombstone reports whether the present record has the timestamp of an imported tombstone as
// its event time. place is then its estimate, or 0 if the step of the tombstone is over.
func (o *Clock) PlaceOfTombstone(at int64) (place int64, isImported bool) {
	place = o.believedTime(at)
	return place, place < span.Sub(at, order.ClockSkew) && o.agenda.hasRead(at)
}

// isTimeOfTombstone reports whether the time of a record at a node can only follow from the
// timestamp of a tombstone: the task has read one that is no older, and all else upstream of the
// node is well behind. Such a time outlives the step of its tombstone in an operator that holds
// records, in a call and in an aggregate. One that is less far ahead is believed, like that of a
// producer with a fast clock.
func (ag *agenda) isTimeOfTombstone(n *graph.Node, at int64) bool {
	return ag.sources.hasImportedTombstone(at) && ag.isAheadOfUpstream(n, at)
}

// isImported reports whether an input has had a tombstone with a timestamp of at least some time,
// and its rows and estimates are well behind that time.
func (src *sources) isImported(input int, at int64) bool {
	// A rollback takes the partition's time back, but not otherTime.
	isRead := at <= src.inputs[input].otherTime && at <= src.queues.PartitionTime(input)
	return isRead && src.estimatedTime(input) < span.Sub(at, order.ClockSkew)
}

// hasImportedTombstone reports whether isImported holds for any input.
func (src *sources) hasImportedTombstone(at int64) bool {
	for i := range src.inputs {
		if src.isImported(i, at) {
			return true
		}
	}
	return false
}

// isTimeOfExpiry reports whether a time is that of a delete which the clock of a TTL has made due.
func (ag *agenda) isTimeOfExpiry(at int64) bool {
	isAt := func(c *taskClock) bool { return c != nil && c.Now() == at }
	return ag.current.Rec().Input < 0 && slices.ContainsFunc(ag.storeClocks, isAt)
}
