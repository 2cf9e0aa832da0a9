package meta

import (
	"math"

	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// The methods of this file read times in the layouts of all releases.

// Times are the event times, in ms, that a task computes anew for each commit.
type Times struct {
	// Stream is the task's stream time. It is written only while that is not the time of the task's
	// newest record.
	Stream Number
	// Trusted is written only while the trusted time is earlier than the partition time. A version
	// that does not know it commits its last value again. That only holds watermarks back, and only
	// while the partition time is of the future.
	Trusted Number
	// Owed is one more than the oldest hold behind an input, as that may be -1. Release 598abfd reads
	// it in place of Marks. That release itself wrote it only for calls.
	Owed Number
}

// Step describes a commit between two steps. Versions without steps commit it again unchanged, but
// not Times.Stream. So it holds only if IsUnfinished.
type Step struct {
	Done   Number // the time up to which all periodic work is done
	Time   Number // the task's stream time
	Fired  Number // periodic timers up to this number have fired
	From   Number // the time at which 598abfd takes the input to be
	Offset Number // of the input's record that has made the work due
}

// IsUnfinished reports whether the offset was committed between two steps.
func (m *Meta) IsUnfinished() bool { return m.Step.Done.IsSet && m.Step.Done == m.Times.Stream }

// ClockSkew is by how many ms an event time may be past the wall clock without being of the future.
const ClockSkew = order.ClockSkew

// LatestAllowed returns the latest time that a task with Env.MaxAhead can have committed at a time
// of the wall clock. A later one is from before MaxAhead was set.
func LatestAllowed(wall, maxAhead int64) int64 {
	if maxAhead <= 0 {
		return math.MaxInt64
	}
	return span.Add(span.Add(max(wall, 0), ClockSkew), maxAhead)
}

// Trusted returns PartitionTime and LatestSent as watermarks take them at a time of the wall clock.
// A time after LatestAllowed counts as -1.
func (m *Meta) Trusted(wall, maxAhead int64) (partition, sent int64) {
	wall = max(wall, 0)
	accepted := func(at int64) int64 {
		if at > LatestAllowed(wall, maxAhead) {
			return -1
		}
		return at
	}
	partition = m.PartitionTime
	if at, ok := m.Times.Trusted.Get(); ok && partition > span.Add(wall, ClockSkew) {
		partition = min(partition, at)
	}
	partition = accepted(min(partition, m.Marked().Trusted.Or(partition)))
	return partition, max(partition, accepted(m.sentOrLater(partition)))
}

// LatestSent returns the largest event time, in ms, that the task has sent or read; -1 before the
// first record.
func (m *Meta) LatestSent() int64 { return m.sentOrLater(m.PartitionTime) }

func (m *Meta) sentOrLater(read int64) int64 {
	if at, ok := m.Clocks[SentClock()]; ok {
		return max(read, at)
	}
	return read
}

// IdleTime returns the latest time to which a clock of the task has moved without a record; -1 if
// none has.
func (m *Meta) IdleTime() int64 {
	at := m.Marked().Nudged.Or(-1)
	if former, ok := m.Clocks[IdleClock()]; ok {
		return max(at, former)
	}
	return at
}

// IdlesFromClocks reports whether idle time goes on from the task's clocks, as it does in 598abfd.
func (m *Meta) IdlesFromClocks() bool { return !m.HasMarks() && m.IdleTime() >= 0 }

// StreamTime returns the stream time, in ms, of the task that committed the offset; -1 before the
// first record.
func (m *Meta) StreamTime() int64 { return m.Times.Stream.Or(m.PartitionTime) }

// ResumedTime returns the stream time with which the next owner goes on. It is later than
// StreamTime between two steps, and after 598abfd was idle.
func (m *Meta) ResumedTime() int64 {
	at := m.StreamTime()
	if m.IsUnfinished() {
		at = max(at, m.Step.Time.Or(0))
	}
	if idle, ok := m.Clocks[IdleClock()]; ok && !m.HasMarks() {
		at = max(at, idle)
	}
	return at
}

// TimeOf returns the time of the clock of a processor or a store: see ClockTime.
func (m *Meta) TimeOf(clock string) int64 {
	return m.Marks.Get(ClockTime.Of(clock)).Or(m.ResumedTime())
}

// LastDone returns the time up to which the periodic work of such a clock was done.
func (m *Meta) LastDone(clock string) int64 {
	if due, ok := m.Marks.Get(DueTime.Of(clock)).Get(); ok {
		return due - 1
	}
	return m.TimeOf(clock)
}

// HasDueTimes reports whether a clock without a DueTime had nothing due.
func (m *Meta) HasDueTimes() bool { return m.HasMarks() && !m.Marks.LacksTimes }

// StoreTime returns the stream time of the operator of a store. Without one, it is that of the
// store's own clock. It is -1 if the input does not feed the store.
func (m *Meta) StoreTime(d *state.Decl) int64 {
	p := m.Part(NameHash(d.Full()))
	if p == nil {
		return -1
	}
	if at := p.Clocks[TimeClock]; at >= 0 {
		return at
	}
	return m.Marks.Get(ClockTime.Of(d.Name)).Or(m.StreamTime())
}

// Watermark returns the watermark of an internal input at its committed offset, in ms.
func (m *Meta) Watermark() int64 {
	if at, ok := m.Marked().Watermark.Get(); ok {
		return at
	}
	if m.IsUnfinished() { // then all inputs have the stream time of the task, also one that is behind
		return min(m.StreamTime(), m.PartitionTime)
	}
	return m.StreamTime()
}

// OwnWatermark is Watermark for a task to which 598abfd gives none. The stream time of that release
// may be that of another input.
func (m *Meta) OwnWatermark() int64 {
	if m.HasMarks() {
		return m.Watermark()
	}
	return min(m.Watermark(), m.PartitionTime)
}

// MayHaveTimers reports whether the task may have timers of stream time.
func (m *Meta) MayHaveTimers() bool { return !m.HasMarks() || m.Marks.HasTimers }

// HasCalls reports whether results of records before the offset wait for calls in the background.
func (m *Meta) HasCalls() bool {
	if m.HasMarks() {
		return m.Marks.HasCalls
	}
	return m.Times.Owed.IsSet
}

// HasUnplacedCalls reports whether calls are in flight for records whose offsets are not known.
// Release 598abfd did not commit Marks.FirstCall.
func (m *Meta) HasUnplacedCalls() bool { return !m.HasMarks() && m.HasCalls() }

// FormerHold returns the event time that the input must be taken to be at, by the clocks that
// release 598abfd has in place of holds. It is the largest time if there are none.
func (m *Meta) FormerHold() int64 {
	at := int64(math.MaxInt64)
	if owed, ok := m.Times.Owed.Get(); ok {
		at = owed - 1
	}
	if m.IsUnfinished() {
		at = min(at, m.Step.From.Or(at))
	}
	if stream := m.StreamTime(); stream < m.PartitionTime {
		at = min(at, stream)
	}
	for c, due := range m.Clocks {
		if _, ok := dueClock.ownerOf(c); ok { // the hold before a Regroup
			at = min(at, due)
		}
	}
	return at
}
