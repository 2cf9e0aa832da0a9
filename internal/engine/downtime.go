package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// After a restart, an abort or a pause, keyed timers of the wall clock may be overdue while the
// records that cancel them are still unread. So those timers wait:
//
//  1. A barrier shows that the tasks upstream have processed their backlog.
//  2. The task reads its inputs up to the ends of that survey.
//
// Later records do not extend the wait. Nothing is stored: a new owner begins with step 1.

// backlog is the state of that wait. The zero value waits for nothing.
type backlog struct {
	barrier *progress.Barrier // nil if nothing waits
	ends    []int64           // by input; nil in step 1
}

// noteEnds takes the ends of a survey that the barrier has passed.
func (b *backlog) noteEnds(ends []int64) {
	if b.ends == nil {
		b.ends = ends
	}
	for i, end := range ends {
		b.ends[i] = min(b.ends[i], end) // the broker may have lost records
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

// awaitBacklog begins the wait, if the task has such timers.
func (t *Task) awaitBacklog() {
	t.backlog = backlog{}
	mayWait := t.env.HasOldEnds && t.env.MaxIdle >= 0
	if mayWait && firstDue(t.agenda.of(KeyedWallTimers)) != Never {
		t.backlog.barrier = t.env.Plan.Upstream(t.Sub)
	}
}

// wallItems returns the items of the wall clock that may run.
func (t *Task) wallItems() []*Item {
	if !t.backlog.isRead(t.Next) {
		return t.agenda.of(PeriodicWallTimers)
	}
	return t.agenda.onWall()
}

// needsOfBacklog asks for surveys until the wait is over.
func (t *Task) needsOfBacklog(n *Needs) {
	if t.backlog.isRead(t.Next) {
		t.backlog = backlog{}
		return
	}
	need, asked := &n.Ends, t.surveys.asked[1]
	if slices.ContainsFunc(t.Sub.Inputs, (*graph.Input).HasUpstream) {
		need, asked = &n.Survey, t.surveys.asked[0]
	}
	need.IsUrgent = need.IsUrgent || t.backlog.ends == nil
	need.At = min(need.At, asked+askIdle)
}

// passBacklog takes a survey that was asked for during the wait with a barrier.
func (t *Task) passBacklog(asked *progress.Barrier, s *progress.Survey) {
	if asked == nil || asked != t.backlog.barrier || !asked.Pass(s) {
		return
	}
	ends := make([]int64, len(t.queues))
	for i := range t.queues {
		if !t.queues[i].started {
			continue
		}
		end, ok := s.End(t.partitionOf(i))
		if !ok {
			return
		}
		ends[i] = end
	}
	t.backlog.noteEnds(ends)
}
