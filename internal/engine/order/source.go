package order

import "github.com/kolkstreams/kolk/internal/state/span"

// ClockSkew is by how many ms an event time may be past the wall clock without being of the future.
const ClockSkew = 60_000

// LeastDelay is the shortest delay that counts, in ms. Concurrent calls of Send overtake each other
// by less, and either order is right for them.
const LeastDelay = 500

// Source gives the records of a source partition the times of their places. It is committed.
//
// The timestamps of a table often say when it was filled, and not since when its rows hold. Such a
// table is loaded first: the rows that it has at the first start come before all other records.
type Source struct {
	Time    int64 // of the last place that was taken
	LoadEnd int64 // the first offset that is not loaded first
	// Skew is the Kafka timestamp of the record that has set Time, less its event time.
	Skew int64
}

// Times are those of a source record, in ms.
type Times struct {
	Offset    int64
	Timestamp int64
	At        int64 // the event time
	// HasOtherClock is set for a tombstone under TimedBy, whose At is only its Timestamp.
	HasOtherClock bool
}

// Rules has what the place of a record depends on, beside its partition.
type Rules struct {
	Wall    int64 // the wall clock; with 0, no time is of the future
	HasRows bool  // see graph.InputOrder
	// IsOrdered is false if the record gets no place, and only the turn of a tombstone matters.
	IsOrdered bool
	// DropsWrongDates is that of graph.Input. It needs MaxAhead, in ms.
	DropsWrongDates bool
	MaxAhead        int64
	MaxDelay        int64 // see graph.Input
}

// isPastWall reports whether a time is more than some ms past the wall clock.
func (r Rules) isPastWall(at, by int64) bool { return r.Wall > 0 && at > span.Add(r.Wall, by) }

// ExceedsMaxAhead reports whether MaxAhead drops a record with an event time. 0 drops none.
func ExceedsMaxAhead(at, wall, maxAhead int64) bool {
	return maxAhead > 0 && at > span.Add(max(wall, 0), maxAhead)
}

// Turn says when a source record goes.
type Turn struct {
	Time int64 // of its place
	Flags
	skew    int64 // Source.Skew after the record
	pastEnd int64 // of a tombstone in doubt: when the row before it was written; else 0
}

// Next returns the turn of the next record that is not dropped. Tasks, their peeks and commands all
// go by it. behind is the result of LookAhead.
func (s *Source) Next(r Times, behind Behind, rules Rules) Turn {
	at := r.At
	switch {
	case r.HasOtherClock:
		return s.nextTombstone(r, behind, rules)
	case rules.isPastWall(at, ClockSkew):
		// One record of next year would put its partition last for a year, and take all clocks there.
		return Turn{Time: s.TimeOf(r.Offset, 0), skew: s.Skew}
	case behind.hasWitness && behind.witness < at-Tolerance:
		return Turn{Time: s.TimeOf(r.Offset, behind.witness), skew: s.Skew}
	case behind.isOpen && behind.seen == 0 && !rules.HasRows && s.hasFastClock(r, rules):
		at = r.Timestamp - s.Skew
	}
	// A backdated row says nothing about the delay of its partition.
	if own := s.ownTime(r.Offset, at); own >= s.Time {
		return Turn{Time: own, skew: r.Timestamp - at}
	}
	return Turn{Time: s.Time, skew: s.Skew}
}

// Loosen returns the time and the flags of a record's place if its source is sorted. That is its
// own time, but no more than disorder ms before its turn.
func (s *Source) Loosen(r Times, t Turn, disorder int64) (at int64, f Flags) {
	isLoaded := r.Offset < s.LoadEnd // the log has their order
	switch least := t.Time - disorder; {
	case r.HasOtherClock || isLoaded || r.At >= t.Time:
		return t.Time, t.Flags | Unsorted
	case r.At < least:
		return least, t.Flags | Unsorted | Straggler
	}
	return r.At, t.Flags | Unsorted
}

// hasFastClock reports whether the last record of a partition is dated ahead of the wall clock,
// unlike the records before it. All that come until its time would wait behind it, also those of
// other callers.
func (s *Source) hasFastClock(r Times, rules Rules) bool {
	isUnlikeOthers := s.Time >= 0 && r.At-Tolerance > r.Timestamp-s.Skew
	return isUnlikeOthers && rules.isPastWall(r.At, Tolerance)
}

// written returns the timestamp of the record that has set Time.
func (s *Source) written() int64 {
	if isLoaded := s.Time < -1; isLoaded {
		return s.Time - Beginning + s.Skew
	}
	return s.Time + s.Skew
}

// Take moves past the record for which Next has returned a turn.
func (s *Source) Take(t Turn) {
	if t.IsWatermark() {
		s.Time, s.Skew = t.Time, t.skew
	}
}

// TimeOf returns the time of the next place, for an event time that is trusted.
func (s *Source) TimeOf(offset, at int64) int64 { return max(s.Time, s.ownTime(offset, at)) }

// ownTime is TimeOf without regard to the records before.
func (s *Source) ownTime(offset, at int64) int64 {
	if offset < s.LoadEnd {
		// Loaded rows keep their order among themselves, so that the frontier moves during a load.
		return Beginning + min(at, -Beginning/2)
	}
	return at
}
