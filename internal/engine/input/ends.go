package input

import (
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Where sources meet in a clock without a limit, the task takes their records in the order of time.
// An empty queue does not prove that its partition is at its end: after an outage, the end that
// came with its last fetch may be many seconds old. So a record that is ahead of such a partition
// waits until the leader has said where that ends, in answer to a request that was sent after the
// record was on the broker. One request covers all records that the task knows of.

// confirmedEnd is the part of a queue for that. It outlives a Rollback.
type confirmedEnd struct {
	meets       bool    // its records are taken in the order of time with those of other such inputs
	confirms    []int64 // by input: the records before this offset were on the broker before end was asked for
	confirmedAt int64   // when that was
}

// FindMeetings decides which sources confirm their ends. goesByAll is set if the task has something
// that goes by the time of all sources, without a limit.
func (qs *Queues) FindMeetings(goesByAll bool) {
	c := &qs.config
	// With ordering all sources meet. A permit confirms their ends too, but not after a wait.
	hasOnlyPermits := qs.frontiers.areAwaited && c.MaxIdle <= 0
	goesByAll = goesByAll || qs.isOneLog && !hasOnlyPermits
	qs.meeting = 0
	for i := range qs.all {
		q := &qs.all[i]
		q.meets = c.HasOldEnds && c.MaxIdle >= 0 && !q.in.HasUpstream() && (goesByAll || c.Plan.Meets(q.in))
		if q.meets {
			qs.meeting++
		}
	}
}

// HasMeetings reports whether a record may ever wait for a confirmed end.
func (qs *Queues) HasMeetings() bool { return qs.meeting > 1 }

// AllMeet reports whether FindMeetings could add no input.
func (qs *Queues) AllMeet() bool { return qs.meeting == len(qs.all) }

// unconfirmed returns an input whose end must be confirmed before the head of another is taken, or
// -1. began is the waitBegan of that head.
func (qs *Queues) unconfirmed(input int, began, now int64) int {
	if !qs.all[input].meets {
		return -1
	}
	return qs.firstUnconfirmed(input, began, now)
}

// firstUnconfirmed is unconfirmed for any head.
func (qs *Queues) firstUnconfirmed(input int, began, now int64) int {
	q := &qs.all[input]
	for i := range qs.all {
		other := &qs.all[i]
		if !other.meets || !other.started || other.len() > 0 || !qs.isAheadOf(q, other) || qs.AtLimit(i) {
			continue
		}
		coversHead := other.confirms != nil && q.recs[q.head].Offset < other.confirms[input]
		if !coversHead || other.confirmedAt < qs.idleUntil(other, began) {
			return i
		}
	}
	return -1
}

// isAheadOf reports whether the next record of another source may go before the head of q.
func (qs *Queues) isAheadOf(q, other *queue) bool {
	if qs.isOneLog {
		return q.turnTime() >= other.source.Time
	}
	return q.time.At > other.partitionTime
}

// idleUntil returns when a head has waited MaxIdle for an empty input; noWait if it does not wait
// so. Only a request from then on shows that no record has come meanwhile.
func (qs *Queues) idleUntil(empty *queue, began int64) int64 {
	switch {
	case qs.waits.areUsed:
		return qs.endOfWait(max(began, qs.slowAdvance(empty)))
	case empty.idleSince >= 0 && qs.config.MaxIdle > 0:
		return span.Add(empty.idleSince, qs.config.MaxIdle)
	}
	return noWait
}

// NeedsEnds reports whether a record waits for a survey with the ends of the sources.
func (qs *Queues) NeedsEnds(now int64) bool {
	for i := 0; qs.HasMeetings() && i < len(qs.all); i++ {
		if !qs.all[i].known || qs.IsStopped(i) {
			continue
		}
		began := qs.waitBegan(&qs.all[i], now)
		k := qs.unconfirmed(i, began, now)
		if k >= 0 && !qs.all[k].hasUnfetched() && now >= qs.idleUntil(&qs.all[k], began) {
			return true
		}
	}
	return false
}

// confirmEnds takes over the ends of sources, and reports whether a record has waited for one.
func (qs *Queues) confirmEnds(question Question, s *progress.Survey) bool {
	waited := qs.NeedsEnds(question.at)
	for i := range qs.all {
		q := &qs.all[i]
		end, ok := s.End(q.partition)
		if ok && q.started {
			q.arrivals.noteSurvey(end)
		}
		if q.in.HasUpstream() || !q.started {
			continue
		}
		if ok && q.hasNoLeader {
			qs.waits.restart()
		}
		q.noteLeader(ok)
		if ok {
			q.end, q.confirms, q.confirmedAt = max(q.end, end), question.known, question.at
		}
	}
	return waited && !qs.NeedsEnds(question.at)
}
