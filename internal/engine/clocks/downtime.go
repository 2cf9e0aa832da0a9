package clocks

import (
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// After a restart, an abort, an outage or a pause, keyed timers of the wall clock may be overdue
// while the records that cancel them are still unread. The backlog itself may set such timers. So
// they wait:
//
//  1. A barrier shows that the tasks upstream have processed their backlog.
//  2. The task reads its inputs up to the ends of that survey.
//
// Later records do not extend the wait. Nothing is stored: a new owner begins with step 1.
//
// Another interruption does not restart the wait, or timers would never fire in a task that lags.
// The wait then releases only the timers that were due at its start, and a second one follows.

// backlog is the state of that wait. The zero value waits for nothing.
type backlog struct {
	barrier    *progress.Barrier // nil if nothing waits
	ends       []int64           // by input; nil in step 1
	since      int64             // the wall clock at the start of the wait, in ms
	released   int64             // an earlier wait has covered the timers up to this time
	mustRepeat bool              // the task was interrupted again
}

// begin starts a wait at a time of the wall clock, or asks for one after the present one.
func (b *backlog) begin(barrier *progress.Barrier, wall int64) {
	if b.barrier != nil {
		// If the wait began again, a task that lags would never fire its timers
		// (TestInterruptedWaitReleasesTheTimersOfItsStart).
		b.mustRepeat = true
		return
	}
	b.barrier, b.since = barrier, wall
}

// finish ends a wait whose backlog is read, and reports whether another must begin.
func (b *backlog) finish() (mustRepeat bool) {
	mustRepeat = b.mustRepeat
	*b = backlog{released: max(b.released, b.since)}
	return mustRepeat
}

// latest returns the time of the latest timer that may fire, or Never. next is as for isRead.
// nextInPause is the same, but returns NoLimit for an input that a pause lets go no further.
func (b *backlog) latest(next, nextInPause func(input int) int64) int64 {
	switch {
	case b.isRead(next) && !b.mustRepeat:
		return Never
	case b.isRead(nextInPause):
		return b.since
	}
	return b.released
}

// noteEnds takes the ends of a survey that the barrier has passed.
func (b *backlog) noteEnds(ends []int64) {
	if b.ends == nil {
		b.ends = ends
	}
	for i, end := range ends {
		// If the broker has lost records, the task would never reach the first end
		// (TestBacklogEndsAtTheFirstEndsUnlessRecordsAreLost).
		b.ends[i] = min(b.ends[i], end)
	}
}

// isRead reports whether the wait is over. next returns the first unprocessed offset of an input.
func (b *backlog) isRead(next func(input int) int64) bool {
	for i, end := range b.ends {
		if next(i) < end {
			return false
		}
	}
	return b.barrier == nil || b.ends != nil
}

// awaitBacklog begins the wait, if the task can have such timers.
func (ag *agenda) awaitBacklog() {
	mayWait := ag.env.HasOldEnds && ag.env.MaxIdle >= 0
	if mayWait && len(ag.of(KeyedWallTimers)) > 0 {
		ag.backlog.begin(ag.env.Plan.Upstream(ag.sub), ag.env.Wall())
	}
}

// latestWallTimer returns the time of the latest keyed wall timer that may fire, or Never.
func (ag *agenda) latestWallTimer() int64 {
	return ag.backlog.latest(ag.queues.Next, func(i int) int64 {
		if ag.queues.IsDrained(i) {
			return input.NoLimit
		}
		return ag.queues.Next(i)
	})
}

// wallItems returns the items of the wall clock that may run.
func (ag *agenda) wallItems() []*Item {
	if firstDue(ag.of(KeyedWallTimers)) > ag.latestWallTimer() {
		return ag.of(PeriodicWallTimers)
	}
	return ag.onWall()
}

// isAwaitingBacklog ends the wait if its backlog is read, and reports whether one is in progress.
func (ag *agenda) isAwaitingBacklog() bool {
	if !ag.backlog.isRead(ag.queues.Next) {
		return true
	}
	mustRepeat := ag.backlog.finish()
	if mustRepeat {
		ag.awaitBacklog()
	}
	return mustRepeat
}

// pass takes a survey that was asked for during the wait with a barrier.
func (b *backlog) pass(h *host, asked *progress.Barrier, s *progress.Survey) {
	// A survey from before this wait may lack records of the backlog.
	if asked == nil || asked != b.barrier || !asked.Pass(s) {
		return
	}
	ends := make([]int64, len(h.sub.Inputs))
	for i := range h.sub.Inputs {
		if !h.queues.IsStarted(i) { // such as the anchor of a pattern, which has no records to wait for
			continue
		}
		end, ok := s.End(h.partitionOf(i))
		if !ok {
			return
		}
		ends[i] = end
	}
	b.noteEnds(ends)
}
