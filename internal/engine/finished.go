package engine

// Finished returns an offset of an input before which a commit would now have all that follows from
// the records, except for what waits for event time or a timer. It is 0 if that is not known.
func (t *Task) Finished(input int) int64 {
	if t.failed != nil || t.steps.isUnfinished {
		return 0
	}
	return min(t.queues[input].next, t.firstCall(input))
}

// firstCall returns the first offset of an input from which a call under way may follow, or Never.
func (t *Task) firstCall(input int) int64 {
	first := int64(Never)
	for _, c := range t.agenda.of(CallResults) {
		if first = min(first, c.calls.FirstOffset(input)); c.calls.FirstOffset(-1) != Never {
			first = min(first, 0) // it may follow from any record
		}
	}
	return first
}

// OldestTaken returns the least event time of the records since the last commit, or Never.
func (t *Task) OldestTaken() int64 { return t.oldestTaken }
