package order

// Source gives the records of a source partition the times of their places. It is committed.
//
// The timestamps of a table often say when it was filled, and not since when its rows hold. Such a
// table is loaded first: the rows that it has at the first start come before all other records.
type Source struct {
	Time    int64 // of the last place that was taken
	LoadEnd int64 // the first offset that is not loaded first
	// Skew is the Kafka timestamp of the last record less its event time. A tombstone under TimedBy
	// has only a timestamp, which goes less this. In an import, all later rows would wait behind it
	// otherwise.
	Skew int64
}

// TimeOf returns the time of the place of the next record. at is its event time, or 0 if that is
// not trusted.
func (s *Source) TimeOf(offset, at int64) int64 {
	if offset < s.LoadEnd {
		// Loaded rows keep their order among themselves, so that the frontier moves during a load.
		at = Beginning + min(at, -Beginning/2)
	}
	return max(s.Time, at)
}
