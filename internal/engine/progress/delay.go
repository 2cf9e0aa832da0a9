package progress

// A task that keeps up is nearly always at the end of its partition, even a busy one. If that took
// the time of the others at once, the records of a slower producer would be late. So a busy
// partition keeps its delay: the wall clock less the event time, at its last advance.

// IsLive reports whether an event time is close enough to a time of the wall clock for their
// difference to count as the delay of a producer. Both are in ms.
func IsLive(at, wall int64) bool { return at >= 0 && at > wall-stalled && at < wall+stalled }

// MostAtEnd returns the latest time that a source partition takes at its end, or Never. It has
// advanced to the event time at when the wall clock showed advancedAt, which is -1 if unknown.
func MostAtEnd(at, advancedAt, wall int64) int64 {
	isBusy := IsLive(at, advancedAt) && IsLive(at, wall) && IsLive(advancedAt, wall)
	if !isBusy {
		return Never
	}
	return at + max(0, wall-advancedAt)
}
