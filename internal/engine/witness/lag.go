package witness

import "github.com/kolkstreams/kolk/internal/state/span"

// Lag says how far the records of some source partitions are out of order: since the time of a
// partition has passed From, none was more than Most behind it.
type Lag struct{ Most, From int64 }

// With returns the lag of the partitions of both.
func (l Lag) With(other Lag) Lag { return Lag{max(l.Most, other.Most), max(l.From, other.From)} }

// latest returns the latest place that a record with an event time can have.
func (l Lag) latest(at int64) int64 { return max(span.Add(at, l.Most), l.From) }

// lagPeriod is for how long of the wall clock a Meter remembers a lag, at least.
const lagPeriod = 600_000

// Meter measures the Lag of one partition.
type Meter struct {
	Lag
	recent Lag   // of the present period
	endsAt int64 // when that ends, on the wall clock; 0 before the first
}

// Note takes a record that is some ms behind the time of its partition.
func (m *Meter) Note(behind int64) {
	m.Most, m.recent.Most = max(m.Most, behind), max(m.recent.Most, behind)
}

// Age forgets a lag that the last period did not have. Otherwise one very old record would keep
// the order of all later ones unknown for good.
func (m *Meter) Age(wall, partitionTime int64) {
	if wall < m.endsAt {
		return
	}
	if m.endsAt != 0 && m.recent.Most < m.Most/2 {
		m.Lag = m.recent
	}
	m.recent, m.endsAt = Lag{From: partitionTime}, wall+lagPeriod
}
