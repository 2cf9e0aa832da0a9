package order

// A record without an event time gets an estimate. That goes by the log alone, so a replay agrees.
// The plain Kafka timestamp would not do: in an import, it would close all windows. So the record
// is taken to have needed as long to reach Kafka as the one that has set Source.Time:
//
//	timestamp     event time    estimate
//	June 1, 9:00  May 1, 12:00
//	June 1, 9:05  none          May 1, 12:05
//
// If no such record says how long that is, the record gets its timestamp, unless the next one with
// a time shows an import. It then gets the time of that one. So it does after a pause of its
// partition, if the next one is earlier than the estimate: the producer may have been down, and the
// estimate would close the windows of its backlog.

// Estimate returns the time for a record whose own is of no use, or -1 if the log has none. It is
// not before the time of the partition. behind is the result of LookAhead for r with a negative At.
func (s *Source) Estimate(r Times, behind Behind, rules Rules) int64 {
	at := r.Timestamp
	switch {
	case s.knowsDelay(r, rules):
		at -= max(s.Skew, 0) // one early timestamp would else put all estimates into the future
		if behind.hasWitness && behind.witness < at-Tolerance {
			at = behind.witness
		}
	case behind.hasWitness && behind.witness < at-ClockSkew:
		at = behind.witness
	}
	return max(at, s.Time, -1)
}

// needsWitness reports whether the records behind one without a time may change its estimate.
func (s *Source) needsWitness(r Times, rules Rules) bool {
	return !s.knowsDelay(r, rules) || r.Timestamp-s.written() > Tolerance
}

// knowsDelay reports whether Skew says how long a record has taken to reach Kafka. An export of a
// table says nothing about the changes that follow it: they would hold from weeks ago.
func (s *Source) knowsDelay(r Times, rules Rules) bool {
	if !s.hasTaken() {
		return false
	}
	followsExport := rules.HasRows && s.Skew > ClockSkew && r.Timestamp-s.written() > ClockSkew
	return !followsExport
}

// AtMost returns an estimate, or a limit if there is none or it is later.
func AtMost(estimate, limit int64) int64 {
	if estimate < 0 || estimate > limit {
		return max(limit, 0)
	}
	return estimate
}
