package meta

import (
	"fmt"
	"math"
	"strings"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// OwedClock has one more than the oldest hold behind an input, as that may be -1. Release 598abfd
// reads it in place of Marks. That release itself wrote it only for calls.
const OwedClock = ":owed"

// duePrefix begins the names under which 598abfd wrote the holds before a Regroup.
const duePrefix = ":due:"

// ClockSkew is by how many ms an event time may be past the wall clock without being of the future.
const ClockSkew = 60_000

// TrustedClock is the name of the trusted time in the metadata of an offset. It is written only
// while it is earlier than the partition time. A version that does not know the name commits its
// last value again. That only holds watermarks back, and only while the partition time is of the
// future.
const TrustedClock = ":trusted"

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
	if at, ok := m.Clocks[TrustedClock]; ok && partition > span.Add(wall, ClockSkew) {
		partition = min(partition, at)
	}
	if at, ok := m.Marks.Time(TrustedMark); ok {
		partition = min(partition, at)
	}
	trusted := Meta{PartitionTime: accepted(partition), Clocks: m.Clocks}
	return trusted.PartitionTime, max(trusted.PartitionTime, accepted(trusted.LatestSent()))
}

// IdleClock is the name under which 598abfd committed the stream time of an idle task. No node or
// store can have this name.
const IdleClock = ":idle"

// IdleTime returns the latest time to which a clock of the task has moved without a record; -1 if
// none has.
func (m *Meta) IdleTime() int64 {
	at, _ := m.Marks.Time(NudgedMark)
	if former, ok := m.Clocks[IdleClock]; ok {
		return max(at, former)
	}
	return at
}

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
	if at, ok := m.Marks.Time(ClockOf + d.Name); ok {
		return at
	}
	return m.StreamTime()
}

// Names in Meta.Clocks. Versions without steps commit them again unchanged, but not StreamClock. So
// they hold only while StepDone is equal to StreamClock.
const (
	stepPrefix = ":step:"
	StepDone   = stepPrefix + "done"
	StepTime   = stepPrefix + "time"
	StepFired  = stepPrefix + "fired"
	StepFrom   = stepPrefix + "from"
	StepOffset = stepPrefix + "offset"
)

// IsDerived reports whether a task computes a clock anew for each commit, and does not carry it
// along.
func IsDerived(name string) bool {
	return name == StreamClock || name == TrustedClock || name == OwedClock || strings.HasPrefix(name, stepPrefix) ||
		strings.HasPrefix(name, duePrefix)
}

// IsUnfinished reports whether the offset was committed between two steps.
func (m *Meta) IsUnfinished() bool {
	done, hasDone := m.Clocks[StepDone]
	stream, hasStream := m.Clocks[StreamClock]
	return hasDone && hasStream && done == stream
}

// BookmarkPrefix begins the names of the clocks of an engine.Bookmark.
const BookmarkPrefix = ":at:"

// BookmarkName returns the name of the clock with the time of a store's bookmark, by NameHash.
func BookmarkName(part uint32) string { return fmt.Sprintf("%s%x", BookmarkPrefix, part) }

// StreamClock is the name of the task's stream time in the metadata of offsets. It is written only
// while that is not the time of the task's newest record.
const StreamClock = ":stream"

// SentClock is the name of the clock that has the largest event time the task has sent to other
// tasks. It is set only if this time is later than all trusted times that the task has read.
const SentClock = ":sent"

// StreamTime returns the stream time, in ms, of the task that committed the offset; -1 before the
// first record.
func (m *Meta) StreamTime() int64 {
	if at, ok := m.Clocks[StreamClock]; ok {
		return at
	}
	return m.PartitionTime
}

// LatestSent returns the largest event time, in ms, that the task has sent or read; -1 before the
// first record.
func (m *Meta) LatestSent() int64 {
	if at, ok := m.Clocks[SentClock]; ok {
		return max(m.PartitionTime, at)
	}
	return m.PartitionTime
}
