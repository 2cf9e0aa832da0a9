package worker

// CommitSoon makes the worker commit without waiting for the end of the interval.
func (w *Worker) CommitSoon() { w.post(func() { w.commitNow = true }) }
