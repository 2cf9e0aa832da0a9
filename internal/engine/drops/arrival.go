package drops

import (
	"cmp"
	"time"
)

const (
	keptTimestamps = 8
	// producerSkew is how far a timestamp may be past the wall clock, and still tell an arrival.
	producerSkew = time.Minute
)

// recentTimestamps has the Kafka timestamps of the last records that a task has decoded from one
// input.
type recentTimestamps struct{ open, committed timestampRing }

type timestampRing struct {
	last    int64
	earlier [keptTimestamps]int64 // 0 where there is none
	next    uint
}

// note leaves a repeated timestamp out, because a record may be decoded twice.
func (r *recentTimestamps) note(timestamp int64) {
	if o := &r.open; timestamp != o.last {
		o.earlier[o.next%keptTimestamps], o.last = o.last, timestamp
		o.next++
	}
}

func (r *recentTimestamps) commit()   { r.committed = r.open }
func (r *recentTimestamps) rollback() { r.open = r.committed }

// arrival estimates when the last record reached Kafka: at its timestamp, but not before the
// records in front of it. So old records among current ones are no backlog.
//
// Dates in the future say nothing. In a backlog they may have become past, and are no longer
// recognized. So the newest of the earlier timestamps is left out too, unless it is the only one.
func (r *recentTimestamps) arrival(wall int64) int64 {
	latest := wall + producerSkew.Milliseconds()
	var newest, second int64
	for _, timestamp := range r.open.earlier {
		if timestamp <= latest {
			newest, second = max(newest, timestamp), max(second, min(newest, timestamp))
		}
	}
	at := cmp.Or(second, newest)
	if r.open.last <= latest {
		at = max(at, r.open.last)
	}
	return cmp.Or(at, wall)
}

// NoteTimestamp takes the Kafka timestamp of each record that is decoded.
func (s *Counters) NoteTimestamp(input int, timestamp int64) { s.timestamps[input].note(timestamp) }

// ArrivalTime estimates when the present record reached Kafka, in ms. A timer has the time of the
// last record.
func (s *Counters) ArrivalTime() int64 {
	now := s.config.Current
	if arrival, isResult := now.Result(); isResult { // the task has read other records during the call
		return arrival
	}
	from := now.Rec().Input
	if from < 0 {
		from = now.LastInput()
	}
	if from < 0 {
		return s.config.Wall()
	}
	return s.timestamps[from].arrival(s.config.Wall())
}
