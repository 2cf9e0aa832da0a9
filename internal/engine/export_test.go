//go:build scenarios

package engine

// TimerCount returns the number of timers that a task keeps.
func TimerCount(t *Task) int { return len(t.timers) }

// SetClocksBack plants a fault: the clocks of all operators go back.
func SetClocksBack(t *Task) {
	for _, o := range t.times {
		*o.now--
	}
}

// ForgetStaleLimits plants a fault: the task does not learn that a watermark has moved.
func ForgetStaleLimits(t *Task) { t.limits.isStale = false }

// ForgetToLookAhead plants a fault: Process misses keyed timers that are due, and Wait does not.
func ForgetToLookAhead(t *Task) { t.looksAhead, t.newest = false, t.newest+1000 }

// KeepClocksInRollback plants a fault: the next Rollback does not take clocks back.
func KeepClocksInRollback(t *Task) { t.carried.CommitNumbers() }
