package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Where sources meet in a clock without a limit, the task takes their records in the order of time.
// An empty queue does not prove that its partition is at its end: after an outage, the end that
// came with its last fetch may be many seconds old. So a record that is ahead of such a partition
// waits until the leader has said where that ends, in answer to a request that was sent after the
// record was on the broker. One request covers all records that the task knows of.

// findMeetings is called whenever the task may have got its first timer.
func (t *Task) findMeetings() {
	// With Ordered all sources meet. A permit confirms their ends too, but not after a wait.
	goesByAll := t.order != nil && (!t.awaitsFrontier() || t.env.MaxIdle > 0)
	for _, x := range t.agenda.onStream() {
		goesByAll = goesByAll || !x.Time.gate.HasLimit && (x.kind != PeriodicTimers || t.hasTimers(x.Node))
	}
	t.meeting = 0
	for i, in := range t.Sub.Inputs {
		q := &t.queues[i]
		q.meets = t.env.HasOldEnds && t.env.MaxIdle >= 0 && !in.HasUpstream() && (goesByAll || t.env.Plan.Meets(in))
		if q.meets {
			t.meeting++
		}
	}
}

// unconfirmed returns an input whose end must be confirmed before the head of another is taken, or
// -1.
func (t *Task) unconfirmed(input int) int {
	q := &t.queues[input]
	for i := 0; q.meets && i < len(t.queues); i++ {
		other := &t.queues[i]
		if other.meets && other.started && other.len() == 0 && t.isAheadOf(input, other) && !t.isCutOff(i) &&
			(other.confirms == nil || q.recs[q.head].Offset >= other.confirms[input] || other.confirmedAt < t.idleUntil(i)) {
			return i
		}
	}
	return -1
}

// isAheadOf reports whether the next record of another source may go before the head of an input.
func (t *Task) isAheadOf(input int, other *queue) bool {
	if t.order != nil {
		return t.stampOf(input).Time >= other.source.Time
	}
	return t.queues[input].time > other.partitionTime
}

// idleUntil returns when the task has waited Env.MaxIdle for an input; -1 if it does not wait so.
// Only a request from then on shows that no record has come meanwhile.
func (t *Task) idleUntil(input int) int64 {
	if since := t.queues[input].idleSince; since >= 0 && t.env.MaxIdle > 0 {
		return span.Add(since, t.env.MaxIdle)
	}
	return -1
}

// needsEnds reports whether a record waits for such a request.
func (t *Task) needsEnds(now int64) bool {
	for i := 0; t.meeting > 1 && i < len(t.queues); i++ {
		if t.queues[i].known && !t.IsStopped(i) {
			if other := t.unconfirmed(i); other >= 0 && !t.queues[other].hasUnseen() && now >= t.idleUntil(other) {
				return true
			}
		}
	}
	return false
}

// confirmEnds takes over the ends of sources, and reports whether a record has waited for one.
func (t *Task) confirmEnds(question *Question, s *progress.Survey) bool {
	waited := t.needsEnds(question.at)
	for i, in := range t.Sub.Inputs {
		q := &t.queues[i]
		if in.HasUpstream() || !q.started {
			continue
		}
		end, ok := s.End(t.partitionOf(i))
		if ok && q.hasNoLeader { // while producers could not write, it was neither idle nor stalled
			q.idleSince, q.quietSince, q.movedAt, q.advances.endedAt = -1, -1, -1, -1
		}
		if q.hasNoLeader = !ok; ok {
			q.end, q.confirms, q.confirmedAt = max(q.end, end), question.known, question.at
		}
	}
	return waited && !t.needsEnds(question.at)
}
