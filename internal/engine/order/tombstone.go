package order

// A tombstone under TimedBy has only its Kafka timestamp. In an import that is far too late, and
// the rows behind it would wait for the whole stream. The timestamp less Source.Skew is an estimate
// for that case. But if the row before it was only backdated, the estimate is far too early.
//
// The partition looks the same in both cases, so the other inputs of the task decide. A tombstone
// goes at the estimate if they are in the past too, and at its timestamp otherwise:
//
//	row of May 1, written June 1, 9:00; tombstone at 9:05; estimate: May 1, 0:05
//	the next order is of May 1           the tombstone goes first
//	the next order is of June 1, 9:02    the order goes first
//
// Some input fits both readings. A record can then miss a row that was deleted later, or find one
// that was deleted before:
//
//   - If an import writes its rows faster than they happened, the tombstone goes right after the
//     row before it.
//   - With ordering, if the delay of the table's producer varies, also live, the tombstone is off
//     by the difference between its delay and that of the newest row before it.
//   - With ordering, it goes too early, by the age of a backdated newest row, in these cases: the
//     stream's backlog reaches back before that row was written, as after a reset; the row is
//     backdated by longestDelay or less; the tombstone follows it by over half its age; the table
//     is Repartitioned or sorted, or feeds a repartition topic.
//   - With ordering, it goes too late, at its timestamp, if the table's producer is steadily over
//     longestDelay behind, and the stream's next record is newer than the writing of the row.
//   - Without ordering, it goes too early if a backdated row follows it and the backlog reaches
//     back that far: it then goes before that row.
//   - Without ordering, it goes at its timestamp, after all history, if no row follows within 100
//     records of an import. So do the rows after it. The same holds if the table's sub-topology has
//     a processor, a window, a TTL or a versioned table, or if the table feeds one downstream.

// longestDelay is the skew in ms up to which ordering keeps the estimate. That is exact for a
// producer with a steady delay, which the other inputs cannot tell from a backdated row.
const longestDelay = 12 * 60 * 60 * 1000

// isInDoubt reports whether the turn of a tombstone is for the other inputs to decide. A short skew
// is the delay of a producer. So is one that is not much longer than the gap between the records.
func (s *Source) isInDoubt(r Times, rules Rules) bool {
	gap := r.Timestamp - s.written()
	isDelay := s.Skew <= ClockSkew || rules.IsOrdered && s.Skew <= longestDelay
	isBackdated := !isDelay && gap <= s.Skew/2
	return isBackdated && !s.hasTrueTime(r) && r.Offset >= s.LoadEnd && !rules.isPastWall(r.At, ClockSkew)
}

// hasTrueTime reports whether an import has given a tombstone the time of the delete: its timestamp
// is long before the last row was written.
func (s *Source) hasTrueTime(r Times) bool { return r.Timestamp < s.written()-ClockSkew }

// nextTombstone is Next for a record with HasOtherClock.
func (s *Source) nextTombstone(r Times, behind Behind, rules Rules) Turn {
	at := max(r.Timestamp-s.Skew, 0)
	if s.hasTrueTime(r) {
		at = r.Timestamp
	}
	if rules.isPastWall(at, ClockSkew) {
		at = 0
	}
	// Without ordering, the estimate is only for a tombstone that would hide an old row.
	hidesRow := behind.hasWitness && behind.witness < s.written()
	if hidesRow {
		at = min(at, behind.witness)
	}
	turn := Turn{Time: s.TimeOf(r.Offset, at), Flags: OtherClock}
	if s.isInDoubt(r, rules) && (rules.IsOrdered || hidesRow) {
		turn.pastEnd = s.written()
	}
	return turn
}

// IsInDoubt reports whether the record is a tombstone that goes either at Time or at its timestamp.
func (t *Turn) IsInDoubt() bool { return t.pastEnd > 0 }

// IsLeftBehind reports whether a task is in the present of a tombstone in doubt, if its other
// inputs have reached a time. The tombstone then goes at its timestamp.
func (t *Turn) IsLeftBehind(reached int64) bool { return reached >= t.Time+(t.pastEnd-t.Time)/2 }

// IsDueBefore reports whether a record of another input shows that a tombstone in doubt is part of
// an import, unless IsLeftBehind. The tombstone then goes at Time.
func (t *Turn) IsDueBefore(at int64) bool { return at >= t.Time && at < t.pastEnd }
