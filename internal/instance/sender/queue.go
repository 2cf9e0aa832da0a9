package sender

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// longestGap limits the time between two requests. Without it, a broker that was slow and has
	// then died would keep records from the next leader of their partition.
	longestGap = 100 * time.Millisecond

	// writeWithin is how long a queue waits for the client to write what it has handed over. Until
	// then, each call of a burst would get its own request. It is short because no request follows
	// if the partitions wait for a retry, and that must not hold up the others.
	writeWithin = time.Millisecond
)

// share is the records of one call that have the same leader.
type share struct {
	ctx     context.Context
	records []*kgo.Record
	results chan<- error // gets one value for each record, and has room for all
}

// leaderQueue holds records back while a request with them would only wait at their broker. It is
// safe for concurrent use.
//
// It keeps requests as far apart as the last one took at the broker. A request thus arrives when
// the one before it ends, and several are in flight only if the network is the slow part. If they
// do wait at the broker, they take longer, so the gap grows until the broker has caught up. The gap
// has passed when the last request is answered, so a lone call never waits.
//
// The queue follows requests, and not the results of records. A partition whose records are retried
// for a long time therefore does not hold up the others.
type leaderQueue struct {
	handOver func([]share) // is called with mu held

	mu      sync.Mutex
	waiting []share
	timer   *time.Timer // releases waiting; nil until records have had to wait

	leftAt time.Time // of the last release, and then of the first request after it
	writes int       // requests since the last release

	isMeasured bool
	roundTrip  time.Duration // the quickest answer to any request; a connection begins with a quick one
	gap        time.Duration // how much longer the last answer to Produce took
}

func newLeaderQueue(handOver func([]share)) *leaderQueue { return &leaderQueue{handOver: handOver} }

// add hands the records over, at once or with the next request.
func (q *leaderQueue) add(s share) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, s)
	q.releaseIfDue()
}

// written notes that the client has sent Produce to the broker.
func (q *leaderQueue) written() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.writes++
	if q.writes == 1 {
		q.leftAt = time.Now()
	}
	q.setTimer()
}

// answered notes how long the broker took to answer a request after the client had sent it.
func (q *leaderQueue) answered(key kmsg.Key, took time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.isMeasured || took < q.roundTrip {
		q.isMeasured, q.roundTrip = true, took
	}
	if key == kmsg.Produce {
		q.gap = min(took-q.roundTrip, longestGap)
		q.setTimer()
	}
}

// stopHolding releases the records for a client that is closed, which fails them.
func (q *leaderQueue) stopHolding() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.gap = 0
	q.releaseIfDue()
}

// untilDue returns how long records must still wait. q.mu must be held.
func (q *leaderQueue) untilDue() time.Duration {
	switch q.writes {
	case 0:
		return time.Until(q.leftAt.Add(min(q.gap, writeWithin)))
	case 1:
		return time.Until(q.leftAt.Add(q.gap))
	default:
		// The client sends requests anyway, for a large call or for retries. Records that were held
		// back would miss those, and save none.
		return 0
	}
}

// releaseIfDue hands all waiting records over, or sets the timer for that. q.mu must be held.
func (q *leaderQueue) releaseIfDue() {
	if len(q.waiting) == 0 {
		return
	}
	if q.untilDue() > 0 {
		q.setTimer()
		return
	}
	q.handOver(q.waiting)
	q.waiting = nil
	q.leftAt, q.writes = time.Now(), 0
}

// setTimer plans the release of waiting records. The hooks of the client use it even if those are
// due, because a hook must not call the client. q.mu must be held.
func (q *leaderQueue) setTimer() {
	if len(q.waiting) == 0 {
		return
	}
	if q.timer != nil {
		q.timer.Reset(q.untilDue())
		return
	}
	q.timer = time.AfterFunc(q.untilDue(), func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.releaseIfDue()
	})
}
