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
// With Rules.DropsWrongDates, a record or row that is dated more than MaxAhead past its timestamp
// is dropped, as it would have been live. Its neighbours must show that timestamps mean something
// here. So a plausible record must follow, and either be earlier than the date, as in the table, or
// have a plausible one before the date too. For the last record of a partition, the one before
// decides alone, unless the date is of the present. Live, each record is the last: if timestamps
// were the scheduled times of flights, one punctual flight would condemn all delayed ones after it.
//
// A wrong date is not recognized if the timestamp is as wrong, if the topic's timestamps mean
// nothing, within an import of older records, or just before the offset of a pause, because the
// records after that offset do not count. It then holds its partition back until its time. Live, a
// date up to a minute ahead can do so if it is in a row of a joined table, in the first record of a
// partition, or in several records in a row.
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
	// followsPlausible is set if the record may be dropped, and the one before it was plausible.
	followsPlausible bool
}

// MayBeWrongInTurn reports whether IsWrongInTurn can be true. It needs no clock.
func (b Behind) MayBeWrongInTurn() bool { return b.followsPlausible }

// IsWrongInTurn reports whether a record that no later one has judged is to be dropped in its turn.
// A live record is neither of the future nor long past: it takes up to maxIdle to reach Kafka, and
// may then wait as long again.
func (b Behind) IsWrongInTurn(at, wall, maxIdle int64) bool {
	isOfFuture := wall > 0 && at > span.Add(wall, Tolerance)
	isLastOfBacklog := b.seen == 0 && at < wall-ClockSkew-2*max(maxIdle, 0)
	return b.followsPlausible && (isOfFuture || isLastOfBacklog)
}

// IsWrongDate reports whether the record is to be dropped as "ahead".
func (b Behind) IsWrongDate() bool { return b.isWrong }

// IsOpen reports whether a further record of the partition may change the turn.
func (b Behind) IsOpen() bool { return b.isOpen }

// HasSeenRecords reports whether Lookahead.See was called.
func (b Behind) HasSeenRecords() bool { return b.seen > 0 }

// Lookahead finds the Behind of a record. While it is open, call See for the records that follow.
type Lookahead struct {
	Behind
	of Times
	// A timestamp is plausible only if it is after this one. A constant one means nothing.
	writtenAfter int64
	// A row before this time is behind its partition, so it says nothing about a tombstone.
	oldestRow int64
	mayDrop   bool // it is dated far enough ahead for that
}

// LookAhead returns the Lookahead for the next record. Nearly always, it is not open.
func (s *Source) LookAhead(r Times, rules Rules) Lookahead {
	mayDrop := rules.isFarAhead(r) && !s.meansNothing(r) && !s.isStampedEarly(r, rules)
	mayHideRows := r.HasOtherClock && s.needsNextRow(r, rules)
	mayBeWrong := rules.IsOrdered && !rules.HasRows && r.Offset >= s.LoadEnd && s.isSuspect(r, rules)
	if !mayHideRows && !mayBeWrong && !mayDrop {
		return Lookahead{}
	}
	l := Lookahead{Behind: Behind{isOpen: true}, of: r, writtenAfter: r.Timestamp, mayDrop: mayDrop}
	l.followsPlausible = mayDrop && s.isPlausibleBefore(r)
	if s.Time >= 0 {
		l.writtenAfter = min(r.Timestamp, s.written())
	}
	if mayHideRows && rules.IsOrdered && s.hasTaken() {
		l.oldestRow = s.written() - s.Skew - rules.MaxDelay
	}
	return l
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

// See takes the times of the next record. At is negative if that will be dropped.
func (l *Lookahead) See(next Times) {
	l.seen++
	hasTime := next.At >= 0 && !next.HasOtherClock
	isPlausible := next.Timestamp > l.writtenAfter && next.At <= span.Add(next.Timestamp, Tolerance)
	decides := isPlausible
	if l.of.HasOtherClock {
		decides = next.At >= l.oldestRow
	}
	if hasTime && decides {
		l.witness, l.witnessSkew, l.hasWitness = next.At, next.Timestamp-next.At, true
		isEarlier := next.At < l.of.At-Tolerance
		l.isWrong = l.mayDrop && (isEarlier || l.followsPlausible)
	}
	hasTimeCome := !l.of.HasOtherClock && next.Timestamp >= l.of.At-Tolerance
	l.isOpen = !l.hasWitness && !hasTimeCome && l.seen < mostBehind
}
