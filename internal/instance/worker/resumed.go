package worker

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
)

// A fetch that was sent while a partition was paused lacks it. If the other partitions are idle, it
// waits at the broker for half a second, and a task that has emptied its queue waits with it. So
// the worker ends that fetch, once for each pause. That costs a new connection.

// A fetch that has records to deliver gets half the time of a commit, within these bounds.
const (
	leastFetchTime = 25 * time.Millisecond
	mostFetchTime  = 100 * time.Millisecond
)

// omissions has the inputs that the fetch in flight may lack.
type omissions struct {
	inputs map[route]bool // they were paused at a poll, and have got no records since
	// since is when the client last had a reason for a new fetch: a response, or the end of a pause.
	since time.Time
}

// fetchOmitted ends a fetch that holds up a resumed input. The worker calls it before it waits for
// records. It returns wait, or less if it must be called again before.
func (w *Worker) fetchOmitted(wait time.Duration) time.Duration {
	omitted, now := &w.inputs.omitted, w.clock.uptime()
	for r := range omitted.inputs {
		x := r.task.waitsFor(now)
		if w.inputs.paused[r] || x.Reason != engine.Unfetched || x.Input != r.input {
			continue
		}
		left := min(max(w.callers.lastCommit/2, leastFetchTime), mostFetchTime) - time.Since(omitted.since)
		if left > 0 {
			return min(wait, left)
		}
		if w.driver.Client().BufferedFetchRecords() == 0 { // they would be discarded
			clear(omitted.inputs)
			w.restartFetch(r.task.topic(r.input))
		}
		break
	}
	return wait
}
