package worker

import "time"

// While the other tasks of a worker are idle, their fetch waits at the broker for up to half a
// second, and the partitions of a new task are only in the next one. The client first looks up
// their leaders, and does not say when it is done. So the worker ends the fetch after these pauses.
var refetchAfter = []time.Duration{25 * time.Millisecond, 100 * time.Millisecond}

// hurryFetch ends the fetch that waits, unless a new task has received records by then.
func (w *Worker) hurryFetch(t *Task) {
	position := func() (sum int64) {
		for _, i := range t.inputs {
			sum += t.Inputs().Position(i)
		}
		return sum
	}
	began := position()
	for _, pause := range refetchAfter {
		time.AfterFunc(pause, func() {
			w.post(func() {
				// If several tasks came at once, the last one acts for all.
				if n := len(w.tasks); n > 1 && w.tasks[n-1] == t && position() == began {
					w.fetcher.EndFetch(t.topic(0))
				}
			})
		})
	}
}
