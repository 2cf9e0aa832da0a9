package order

import "github.com/kolkstreams/kolk/internal/state/span"

// A record that is dated later than it was written would hold back the rest of its partition. Its
// Kafka timestamp alone proves nothing: it may be constant, or the time of an earlier event. The
// records behind it decide, which a replay has too.
//
//	timestamp  event time  place
//	12:00      12:00       12:00
//	12:01      15:00       12:02  the next record is earlier, and its timestamp is plausible
//	12:02      12:02       12:02
//	12:03      12:30       12:30  it holds no record back
//	12:40      12:40       12:40
//
// So the places of a partition that is sorted by event time do not depend on its timestamps.
//
// A row that is looked up keeps its time, because it may be announced early. At an earlier place,
// joins would find it before it holds, and it would take the clocks of its task to its time.
//
// With Rules.DropsWrongDates, the date of a record or row is wrong if it is more than MaxAhead past
// its timestamp, and either a plausible record with an earlier time follows, as in the table, or it
// is still of the future and follows a plausible record. A date that has passed, and is in order,
// may well be right: a stream processor gives its results the timestamps of their inputs.
//
// So a wrong date is not recognized if the partition gets no record until it has passed, if the
// timestamp is as wrong, if the topic's timestamps mean nothing, within an import of older records,
// or just before the offset of a pause, because the records after that offset do not count. It then
// holds its partition back until its time. Live, a date up to a minute ahead can do so if it is in
// a row of a joined table, in the first record of a partition, or in several records in a row.
//
// A tombstone may look ahead for the next row, also without ordering: see tombstone.go.

const (
	// Tolerance is by how many ms an event time may be past the timestamp in a plausible record.
	Tolerance = 5000
	// mostBehind bounds the records that a task must fetch and decode to place one.
	mostBehind = 100
)

// Behind is what the records behind a record say about its turn. The zero value says nothing.
type Behind struct {
	witness     int64 // the event time of the record that decides
	witnessSkew int64 // its Kafka timestamp, less that time
	hasWitness  bool
	seen        uint8
	isOpen      bool
	isWrong     bool
	mayDrop     bool // the record is dated far enough ahead to be dropped, and is not accepted yet
	// followsPlausible is set if the record may be dropped, and the one before it was plausible.
	followsPlausible bool
}

// MayBeWrong reports whether the date may yet prove wrong, by a later record or in its turn.
func (b *Behind) MayBeWrong() bool { return b.mayDrop }

// AcceptDate ends the doubt of MayBeWrong, whatever records follow.
func (b *Behind) AcceptDate() { b.mayDrop, b.followsPlausible, b.isOpen = false, false, false }

// IsWrongInTurn reports whether the date of a record that no later one has judged is wrong.
func (b *Behind) IsWrongInTurn(at, wall int64) bool {
	return b.followsPlausible && wall > 0 && at > span.Add(wall, Tolerance)
}

// IsWrongDate reports whether a later record has shown that the date is wrong.
func (b *Behind) IsWrongDate() bool { return b.isWrong }

// IsOpen reports whether a further record of the partition may change the turn.
func (b *Behind) IsOpen() bool { return b.isOpen }

// HasSeenRecords reports whether Lookahead.See was called.
func (b *Behind) HasSeenRecords() bool { return b.seen > 0 }

// Lookahead finds the Behind of a record. While it is open, call See for the records that follow.
type Lookahead struct {
	Behind
	of Times
	// A timestamp is plausible only if it is after this one: see Source.writtenAfter.
	writtenAfter int64
	// A row before this time is behind its partition, so it says nothing about a tombstone.
	oldestRow int64
}

// LookAhead returns the Lookahead for the next record. Nearly always, it is not open.
func (s *Source) LookAhead(r Times, rules Rules) Lookahead {
	if r.At < 0 { // see Estimate
		return Lookahead{Behind: Behind{isOpen: s.needsWitness(r, rules)}, of: r}
	}
	mayDrop := rules.isFarAhead(r) && !s.meansNothing(r) && !s.isStampedEarly(r, rules)
	mayHideRows := r.HasOtherClock && s.needsNextRow(r, rules)
	mayBeWrong := rules.IsOrdered && !rules.HasRows && r.Offset >= s.LoadEnd && s.isSuspect(r, rules)
	if !mayHideRows && !mayBeWrong && !mayDrop {
		return Lookahead{}
	}
	l := Lookahead{Behind: Behind{isOpen: true, mayDrop: mayDrop}, of: r, writtenAfter: s.writtenAfter(r)}
	l.followsPlausible = mayDrop && s.isPlausibleBefore(r)
	if mayHideRows && rules.IsOrdered && s.hasTaken() {
		l.oldestRow = s.written() - s.Skew - rules.MaxDelay
	}
	return l
}

// writtenAfter returns the timestamp that a record must exceed to say something about r. A constant
// timestamp means nothing. But the records of a batch share theirs too, so an equal one counts if
// the record that has set Time was plausible.
func (s *Source) writtenAfter(r Times) int64 {
	if s.Time < 0 {
		return r.Timestamp
	}
	after := min(r.Timestamp, s.written())
	if s.Skew >= -Tolerance {
		return after - 1
	}
	return after
}

// isSuspect reports whether a record is dated ahead of its timestamp.
func (s *Source) isSuspect(r Times, rules Rules) bool {
	return r.At > span.Add(r.Timestamp, Tolerance) && !s.meansNothing(r) && !rules.isPastWall(r.At, ClockSkew)
}

// meansNothing reports whether the record that has set Time was ahead of its timestamp too, and the
// timestamps have not caught up since.
func (s *Source) meansNothing(r Times) bool {
	return s.Skew < -Tolerance && s.Time > span.Add(r.Timestamp, Tolerance)
}

// isFarAhead reports whether a record is dated so far past its timestamp that it may be dropped.
func (r Rules) isFarAhead(t Times) bool {
	return r.DropsWrongDates && r.MaxAhead > 0 && t.At > span.Add(t.Timestamp, max(r.MaxAhead, Tolerance))
}

// hasTaken reports whether a record has set Time. A new partition begins with one of two values.
func (s *Source) hasTaken() bool { return s.Time != Beginning && s.Time != -1 }

// isPlausibleBefore reports whether the record that has set Time was plausible, and was written
// before r. With equal timestamps, these may be rounded down, as to the hour.
func (s *Source) isPlausibleBefore(r Times) bool {
	return s.hasTaken() && s.Skew >= -Tolerance && s.written() < r.Timestamp
}

// isStampedEarly reports whether the timestamp of a record is long before that of the record which
// has set Time. Then the timestamp is what is wrong, as with a producer that takes local time for
// UTC.
func (s *Source) isStampedEarly(r Times, rules Rules) bool {
	return s.hasTaken() && r.Timestamp < s.written()-rules.MaxAhead
}

// See takes the times of the next record. At is negative if that has none.
func (l *Lookahead) See(next Times) {
	l.seen++
	hasTime := next.At >= 0 && !next.HasOtherClock
	isPlausible := next.Timestamp > l.writtenAfter && next.At <= span.Add(next.Timestamp, Tolerance)
	hasOwnTime := l.of.At >= 0 && !l.of.HasOtherClock
	decides := isPlausible
	if !hasOwnTime {
		decides = next.At >= l.oldestRow
	}
	if hasTime && decides {
		l.witness, l.witnessSkew, l.hasWitness = next.At, next.Timestamp-next.At, true
		l.isWrong = l.mayDrop && next.At < l.of.At-Tolerance
	}
	hasTimeCome := hasOwnTime && next.Timestamp >= l.of.At-Tolerance
	l.isOpen = !l.hasWitness && !hasTimeCome && l.seen < mostBehind
}
