package order

// A tombstone under TimedBy has only its Kafka timestamp. Under ordering it goes there, less the
// delay of the newest row before it, if that row has kept to the declared delay.
//
// Otherwise that row was backdated, or is part of an import. In an import the timestamp is far too
// late, and the rows behind the tombstone would wait for the whole stream. So the tombstone goes at
// its timestamp, unless the next row is earlier. It then goes before that row, by the shorter delay
// of its two neighbours, which is exact for a producer that is steadily behind:
//
//	row of May 1, written June 1, 9:00; tombstone at 9:05
//	the next row is of May 2             the tombstone goes just before it
//	the next row is of April             that says nothing, so the row after it decides
//	the next row is of June 1, 9:10      the tombstone goes at 9:05, as if no row follows
//
// With ordering, its timestamp moves no clock. Its place does, unless the row before it was not
// punctual and none follows: the import may go on.
//
// Without ordering, a tombstone goes at its timestamp, unless it hides an old row and the other
// inputs of its task are in the past too. It goes at its timestamp, after all history, if no row
// follows within 100 records, or if a clock of the topology may go by its time.

// isPunctual reports whether Skew is the delay of the partition's producer.
func (s *Source) isPunctual(rules Rules) bool {
	return s.hasTaken() && s.Skew <= max(rules.MaxDelay, LeastDelay)
}

// needsNextRow reports whether the turn of a tombstone depends on the rows behind it.
func (s *Source) needsNextRow(r Times, rules Rules) bool {
	if s.hasTrueTime(r) || r.Offset < s.LoadEnd {
		return false
	}
	if rules.IsOrdered {
		return !s.isPunctual(rules)
	}
	isBackdated := s.Skew > ClockSkew && r.Timestamp-s.written() <= s.Skew/2
	return isBackdated && !rules.isPastWall(r.At, ClockSkew)
}

// hasTrueTime reports whether an import has given a tombstone the time of the delete: its timestamp
// is long before the last row was written.
func (s *Source) hasTrueTime(r Times) bool { return r.Timestamp < s.written()-ClockSkew }

// nextTombstone is Next for a record with HasOtherClock.
func (s *Source) nextTombstone(r Times, behind Behind, rules Rules) Turn {
	at, pastEnd := max(r.Timestamp-s.Skew, 0), int64(0)
	// A run of tombstones can be too long to see the next row. In an import it follows a row at once.
	isRunInImport := !behind.hasWitness && behind.seen == mostBehind && r.Timestamp <= s.written()+ClockSkew
	switch {
	case s.hasTrueTime(r):
		at = r.Timestamp
	case !rules.IsOrdered:
		if behind.hasWitness && behind.witness < s.written() {
			at, pastEnd = min(at, behind.witness), s.written()
		}
	case behind.hasWitness && behind.witness < r.Timestamp:
		at = min(max(at, r.Timestamp-behind.witnessSkew), behind.witness)
	case s.needsNextRow(r, rules) && !isRunInImport:
		at = r.Timestamp
	}
	if rules.isPastWall(at, ClockSkew) {
		at = 0
	}
	flags := OtherClock
	if rules.IsOrdered && (behind.hasWitness || !s.needsNextRow(r, rules)) {
		flags |= Plausible
	}
	return Turn{Time: s.TimeOf(r.Offset, at), Flags: flags, pastEnd: pastEnd}
}

// IsInDoubt reports whether the record is a tombstone that goes either at Time or at its timestamp.
// Under ordering, none does.
func (t *Turn) IsInDoubt() bool { return t.pastEnd > 0 }

// IsLeftBehind reports whether a task is in the present of a tombstone in doubt, if its other
// inputs have reached a time. The tombstone then goes at its timestamp.
func (t *Turn) IsLeftBehind(reached int64) bool { return reached >= t.Time+(t.pastEnd-t.Time)/2 }

// IsDueBefore reports whether a record of another input shows that a tombstone in doubt is part of
// an import, unless IsLeftBehind. The tombstone then goes at Time.
func (t *Turn) IsDueBefore(at int64) bool { return at >= t.Time && at < t.pastEnd }
