package order

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/kolkstreams/kolk/internal/codec/wire"
)

// Beginning is the time before that of any place. Loaded rows come between it and 0.
const Beginning = -1 << 61

// Place is the position of a record in the log. Places compare field by field.
type Place struct {
	Time      int64  // of the source partition, ms
	Source    uint64 // the rank of the topic in the upper half; in the lower, a hash for a match of a pattern
	Partition int32
	Offset    int64
	Path      Path
}

// Compare returns a negative number if p comes first, and a positive one if q does.
func (p *Place) Compare(q *Place) int {
	if p.Time != q.Time {
		return cmp.Compare(p.Time, q.Time)
	}
	return cmp.Or(cmp.Compare(p.Source, q.Source), cmp.Compare(p.Partition, q.Partition),
		cmp.Compare(p.Offset, q.Offset), cmp.Compare(p.Path, q.Path))
}

// HasNoSource reports whether the place is that of a clock's result, or follows from one in a later
// task, where it has got a path. The first record of the first source looks the same.
func (p *Place) HasNoSource() bool { return p.Source == 0 && p.Partition == 0 && p.Offset == 0 }

func (p *Place) append(b []byte) []byte {
	b = binary.AppendVarint(b, p.Time)
	b = binary.AppendUvarint(b, bits.RotateLeft64(p.Source, 32))
	b = binary.AppendUvarint(b, uint64(p.Partition))
	b = binary.AppendUvarint(b, uint64(p.Offset))
	return binary.AppendUvarint(b, bits.Reverse64(uint64(p.Path)))
}

func readPlace(d *wire.Reader) Place {
	return Place{Time: d.Varint(), Source: bits.RotateLeft64(d.Uvarint(), 32), Partition: int32(d.Uvarint()),
		Offset: int64(d.Uvarint()), Path: Path(bits.Reverse64(d.Uvarint()))}
}

// Path sorts the results of one source record depth first, as if there were no topics between the
// operators. Without it, two results that pass different tasks could swap where they meet again.
//
// From the highest bit on, it has the number of the result at each hop in an exponential Golomb
// code, and then a single 1. The path of the source record itself is 0.
type Path uint64

// Result returns the path of the n-th result, from 0. All that do not fit share the last path.
func (p Path) Result(n uint64) Path {
	free := min(bits.TrailingZeros64(uint64(p)), 63)
	prefix := p &^ (1 << free)
	width := bits.Len64(n+1) - 1
	length := 2*width + 1
	if length > free {
		return prefix | (1<<(free+1) - 1)
	}
	ones := Path(1)<<width - 1
	code := ones<<(width+1) | Path(n+1)&ones
	return prefix | (code<<1|1)<<(free-length)
}

// Header is the name of the last header of a record in a repartition topic. Its value is a Stamp.
const Header = "kolk.p"

// Stamp is what a writer tells the reader of a repartition topic about a record.
type Stamp struct {
	Place
	Writer int32 // the partition of the task
	// Waited is for how many ms tasks have known of the source record, up to MaxIdle. The reader waits
	// that much less for quiet sources.
	Waited int32
	Flags
}

// Flags say what the time of a place is not good for.
type Flags uint8

// The flags. Results inherit them.
const (
	// Inexact is set if the record is out of order. While it waits, no place is a watermark.
	Inexact Flags = 1 << iota
	// SetBack is set if user code upstream gives records earlier times. A clock at the place would
	// find them all late.
	SetBack
	// OtherClock is set if no clock may go to the event time, as for a tombstone under TimedBy.
	// Its place may be only estimated: see tombstone.go. The places before it are still watermarks.
	OtherClock
	// Unsorted is set if the record may go before earlier ones of its writer, whose source is sorted.
	// Only the first repartition topic has it. A record that is deferred for a replay has it too.
	Unsorted
	// Straggler is set if the record was further behind its partition than the delay, so its place is
	// later than its time. No earlier place is in flight, so it is still a watermark.
	Straggler
	// OldRow is set by a restore if a later row of the key had gone first, so that tables skip this
	// one. The new offsets no longer show that.
	OldRow
	// Lagging is set in a topic that takes any order. Only a record that is further behind its place
	// than the delay has a stamp there, by which windows decide whether it is late.
	Lagging
	// Plausible is set beside OtherClock if the place is exact, or if a punctual producer or the next
	// row supports the estimate. Timers and TTLs then go to the place, or the other keys of the task
	// would decide what is due before a tombstone.
	Plausible
)

// IsWatermark reports whether clocks may go to the time of a place with these flags.
func (f Flags) IsWatermark() bool { return f&(Inexact|OtherClock) == 0 }

// LeadsTimers reports whether the clocks of timers and TTLs may go to the time of such a place.
func (f Flags) LeadsTimers() bool { return f.IsWatermark() || f&(Inexact|Plausible) == Plausible }

// Postpone moves a replayed record to the place of its replay, unless it has a later one. No clock
// goes there, or the records behind it would be late.
func (s *Stamp) Postpone(to int64) {
	if s.Time < to {
		s.Time, s.Flags = to, s.Flags&^Plausible|OtherClock
	}
}

// Defer is Postpone for a record that is written to a repartition topic. The later records of its
// writer do not wait for it.
func (s *Stamp) Defer(to int64) {
	if s.Time < to {
		s.Postpone(to)
		s.Flags |= Unsorted
	}
}

// Append appends the value of the Header. The time does not go by the timestamp of the record,
// which a broker may replace.
func (s *Stamp) Append(b []byte) []byte {
	b = binary.AppendUvarint(append(b, byte(s.Flags)), uint64(s.Writer))
	b = s.Place.append(b)
	if s.Waited > 0 {
		b = binary.AppendUvarint(b, uint64(s.Waited))
	}
	return b
}

func readStamp(d *wire.Reader) Stamp {
	return Stamp{Flags: Flags(d.Byte()), Writer: int32(d.Uvarint()), Place: readPlace(d)}
}

// mostWriters keeps a damaged header from taking all memory.
const mostWriters = 1 << 20

// ParseStamp reads what Append has written. A later release may append fields.
func ParseStamp(value []byte) (s Stamp, ok bool) {
	d := wire.Reader{Rest: value}
	s = readStamp(&d)
	if waited, n := binary.Uvarint(d.Rest); n > 0 {
		s.Waited = int32(min(waited, math.MaxInt32))
	}
	return s, !d.IsBad && s.Writer >= 0 && s.Writer < mostWriters
}

// Unordered is the stamp of a record that has no place in the log.
func Unordered() Stamp { return Stamp{Place: Place{Time: Beginning}, Flags: Inexact} }

// Stamper gives the results of a task their stamps.
type Stamper struct {
	cause   Stamp
	results uint64
}

// Begin is called before the task takes a record, and before the steps that it makes due.
func (s *Stamper) Begin(cause *Place, f Flags, waited int32) {
	s.cause.Place, s.cause.Flags, s.cause.Waited, s.results = *cause, f, waited, 0
}

// Time returns that of the place of that record.
func (s *Stamper) Time() int64 { return s.cause.Time }

// Watermark returns Time if clocks may go there, or else Beginning.
func (s *Stamper) Watermark() int64 {
	if !s.cause.IsWatermark() {
		return Beginning
	}
	return s.cause.Time
}

// OfRecord returns the stamp for the next result of that record.
func (s *Stamper) OfRecord() Stamp {
	out := s.cause
	out.Path = out.Path.Result(s.results)
	s.results++
	return out
}

// OfClock returns the stamp for a result of a clock. It has the result's own time, but no later one
// than the task has reached: the next records would have to be raised to there.
func (s *Stamper) OfClock(at, reached int64) Stamp {
	if isLoading := s.cause.Time > Beginning && s.cause.Time < 0; isLoading {
		reached = s.cause.Time
	}
	out := Stamp{Place: Place{Time: min(at, max(s.cause.Time, reached))}}
	if out.Time <= s.cause.Time { // the wait of a record covers all earlier places
		out.Waited = s.cause.Waited
	}
	return out
}
