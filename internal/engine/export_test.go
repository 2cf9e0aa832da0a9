package engine

// QueueCap returns the capacity of an input's queue.
func QueueCap(t *Task, input int) int { return cap(t.queues[input].recs) }

// TimerCount returns the number of timers that a task keeps.
func TimerCount(t *Task) int { return len(t.timers) }
