package meta

import "math"

// Up to 0.7.0, an operator could pause at any offsets. If that let a task take records that are
// later than unread ones, the task held all its clocks back and committed Marks.Overtaken.
//
// Example: "web" stopped before a record of 9:05, and "app" ran on to 12:00. The clocks are at
// 9:05, and have received 12:00. That is also the partition time of "app", and of a repartition
// topic behind both. Timers and watermarks would leap there, and the records of "web" would be
// late. So a task that opens such an offset forgets these times. The records that follow are in
// order again. A result that only the forgotten times have made due waits for a further record.

// InOrderUntil returns the latest partition time or received time of the offset that may count.
// Without the mark, it is the largest time.
func (m *Meta) InOrderUntil() int64 {
	cut, ok := m.Marked().Overtaken.Get()
	if !ok {
		return math.MaxInt64
	}
	return max(cut, m.StreamTime())
}
