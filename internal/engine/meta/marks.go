package meta

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/codec/wire"
)

// Marks say what a task holds, and how far the clocks are that belong to no operator. They are in
// an extension field, which release 598abfd skips, and drops at its next commit. So they are never
// stale. A name in Clocks would be carried along.
type Marks struct {
	// HasCalls is set if results of calls in the background are not sent yet.
	HasCalls bool
	// HasTimers is set if the task has timers of stream time.
	HasTimers bool
	// HasLimits is set if the task has limits where 598abfd has no watermark. Only 0.4.0 acts on it,
	// but the flag also keeps marks from being left out, so later releases write it too.
	HasLimits bool
	// HoldsDue is set if such a limit holds results back that 598abfd would take for sent. The field
	// then has an even tag, which makes that release refuse the offset.
	HoldsDue bool
	// LacksTimes is set if the metadata had no room for Times.
	LacksTimes bool
	// Times are event times in ms, by the NameHash of a name.
	Times map[uint32]int64
	// Shared are such times that other tasks go by. They are never left out: without them, a cycle of
	// sub-topologies would wait for itself. Once decoded, they are in Times.
	Shared map[uint32]int64
}

// Names in Marks.Times, and beginnings of names.
const (
	WatermarkMark = "watermark"  // of the input, if it is an internal topic
	CallsMark     = "calls"      // no time: the first offset of the input whose call is under way
	NudgedMark    = "nudged"     // the latest time to which a clock has moved without a record
	EndOf         = "end:"       // the last round of the end of the input, and the timers that it waits for
	AdvancedMark  = "advanced"   // the wall clock when the input last had a record that was not old
	TrustedMark   = "trusted"    // the trusted time of the input, if a tombstone has set the partition time
	IdleTo        = "idled:"     // how far idle time has come for a clock, since IdleFrom
	LagMark       = "lag"        // no time: how far the records of a source were behind its partition's time, at most
	LagFromMark   = "lag-from"   // the partition's time from which on LagMark holds
	EstimatedOf   = "estimated:" // the newest record of another producer that LagOf a clock covers
	LagOf         = "lag:"       // no time: the lag of the newest record of a clock, or of NewestTo
	NewestTo      = "newest:"    // the latest time sent to a topic, which is named as for HoldOf
	HoldOf        = "hold:"      // the sinks of a topic, by its name without the application's
	ClockOf       = "clock:"     // a processor or a store, unless that is at StreamTime
	DueOf         = "due:"       // its first periodic timer or look for expired entries, if that is due
	IdleFrom      = "idle:"      // the newest time of a clock's sources, when idle time last counted for it
	SetBackBy     = "back:"      // the latest time that a processor has sent, if it sets times back
	LatestOf      = "latest:"    // the latest time that it has sent, if a clock with a limit may follow
	SentBy        = "sent:"      // the latest time that a processor has chosen, if the task has read none as late
)

// Names for package order.
const (
	PlaceMark     = "place"      // of the last record of the input
	NextPlaceMark = "next place" // of its next record, if that is known and later
	CutMark       = "cut"        // the place of the first record past the offset of a user's pause
	PeekedMark    = "peeked"     // no time: no record from that offset up to this one has a place
	LoadMark      = "load"       // no time: the first offset of a table that is not loaded first
	SetsBackMark  = "sets back"  // no time: user code has given a record of an Ordered task an earlier time
	DisorderMark  = "disorder"   // the wall clock when the task last deviated from the order of the log
	SkewMark      = "skew"       // no time: see order.Source
)

// The tags of the field.
const skippedMarks, neededMarks = 1, 2

// Time returns the time with a name; -1 if there is none. m may be nil.
func (m *Marks) Time(name string) (at int64, ok bool) {
	if m != nil {
		if at, ok = m.Times[NameHash(name)]; ok {
			return at, true
		}
	}
	return -1, false
}

// Set sets the time with a name.
func (m *Marks) Set(name string, at int64) { set(&m.Times, name, at) }

// Share is Set for Shared.
func (m *Marks) Share(name string, at int64) { set(&m.Shared, name, at) }

func set(times *map[uint32]int64, name string, at int64) {
	if *times == nil {
		*times = make(map[uint32]int64)
	}
	(*times)[NameHash(name)] = at
}

func (m *Marks) flags() []*bool {
	return []*bool{&m.HasCalls, &m.HasTimers, &m.HasLimits, &m.LacksTimes}
}

// append appends the field: flags (1), and for each time the hash (4) and the difference to base.
func (m *Marks) append(b []byte, base int64) []byte {
	field, tag := []byte{0}, byte(skippedMarks)
	for bit, is := range m.flags() {
		if *is {
			field[0] |= 1 << bit
		}
	}
	times := make(map[uint32]int64)
	maps.Copy(times, m.Times)
	maps.Copy(times, m.Shared)
	for _, name := range slices.Sorted(maps.Keys(times)) {
		field = binary.AppendVarint(binary.BigEndian.AppendUint32(field, name), times[name]-base)
	}
	if m.HoldsDue {
		tag = neededMarks
	}
	return append(binary.AppendUvarint(append(b, tag), uint64(len(field))), field...)
}

func decodeMarksField(tag byte, field []byte, base int64) (m *Marks, ok bool) {
	d := wire.Reader{Rest: field}
	m = &Marks{HoldsDue: tag == neededMarks, Times: make(map[uint32]int64)}
	flags := d.Byte()
	for bit, is := range m.flags() {
		*is = flags&(1<<bit) != 0
	}
	for len(d.Rest) > 0 && !d.IsBad {
		name := uint32(d.Int32())
		m.Times[name] = base + d.Varint()
	}
	return m, !d.IsBad
}

// Watermark returns the watermark of an internal input at its committed offset, in ms.
func (m *Meta) Watermark() int64 {
	if at, ok := m.Marks.Time(WatermarkMark); ok {
		return at
	}
	if m.IsUnfinished() { // then all inputs have the stream time of the task, also one that is behind
		return min(m.StreamTime(), m.PartitionTime)
	}
	return m.StreamTime()
}

// HasCalls reports whether results of records before the offset wait for calls in the background.
func (m *Meta) HasCalls() bool {
	if m.Marks != nil {
		return m.Marks.HasCalls
	}
	_, is := m.Clocks[OwedClock]
	return is
}

// FormerHold returns the event time that the input must be taken to be at, by the clocks that
// release 598abfd has in place of holds. It is the largest time if there are none.
func (m *Meta) FormerHold() int64 {
	at := int64(math.MaxInt64)
	for name, clock := range m.Clocks {
		switch {
		case name == OwedClock:
			at = min(at, clock-1)
		case strings.HasPrefix(name, duePrefix), name == StepFrom && m.IsUnfinished(),
			name == StreamClock && clock < m.PartitionTime:
			at = min(at, clock)
		}
	}
	return at
}
