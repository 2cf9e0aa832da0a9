package fetcher

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine"
)

// A fetch that was sent while a partition was paused lacks it. If the other partitions are idle, it
// waits at the broker for half a second, and a reader that has emptied its queue waits with it. So
// the fetcher ends that fetch, once for each pause. That costs a new connection.

// A fetch that has records to deliver gets half the time of a commit, within these bounds.
const (
	leastFetchTime = 25 * time.Millisecond
	mostFetchTime  = 100 * time.Millisecond
)

// omissions has the inputs that the fetch in flight may lack.
type omissions struct {
	// queues have got no records since they were resumed. The client sends a fetch in the background,
	// so even a pause between two polls can keep a partition out of it.
	queues map[*queue]bool
	// since is when the client last had a reason for a new fetch: a response, or the end of a pause.
	since time.Time
}

func (o *omissions) forget(q *queue) { delete(o.queues, q) }
func (o *omissions) forgetAll()      { clear(o.queues) }

func (o *omissions) resumed(q *queue) {
	o.queues[q] = true
	o.since = time.Now()
}

func (o *omissions) received(q *queue) {
	o.forget(q)
	o.since = time.Now()
}

// EndStaleFetch ends a fetch that holds up a resumed input, or large batches. Call it before a Poll
// that may wait. It returns wait, or less if it must be called again before. lastCommit is how long
// the last commit has taken, which shows how far away the brokers are.
func (f *Fetcher) EndStaleFetch(wait, lastCommit time.Duration) time.Duration {
	f.renewSession()
	now := f.config.Uptime()
	for q := range f.omitted.queues {
		w := q.reader.WaitsFor(now)
		isHeldUp := !f.paused[q] && w.Reason == engine.Unfetched && w.Input == q.Index
		if !isHeldUp {
			continue
		}
		left := min(max(lastCommit/2, leastFetchTime), mostFetchTime) - time.Since(f.omitted.since)
		if left > 0 {
			return min(wait, left)
		}
		if f.config.Client().BufferedFetchRecords() == 0 { // they would be discarded
			f.omitted.forgetAll()
			f.EndFetch(q.Topic)
		}
		break
	}
	return wait
}
