package input

import "github.com/kolkstreams/kolk/internal/engine/progress"

// While one source partition is slow, windows of hours or days cannot close. Tasks that read far
// ahead of it would fill these windows with more and more records. So a task waits if its next
// record is too far ahead of the slowest partition, both in event time and in number of records.
// Only records of users' topics wait.
//
// Internal topics are always read. So tasks that read sources wait only for other such tasks. The
// slowest of them waits only if it has overtaken the next one: see progress.Survey.Turn.
//
// The limit is the event time of the slowest source plus the longest retention of a store. Past the
// limit, a task may read 10,000 records for each 100 ms of the commit interval before it waits, and
// more in a backlog: see backlog.go of package worker.

// ahead counts the records that a task has taken past a limit of event time. A limit on time alone
// would not do: in a topic with few records, a task reads days of event time until it gets the next
// limit, which takes a commit and requests to the brokers.
type ahead struct {
	limit      int64         // event time, ms
	newest     int64         // latest event time of the records taken
	taken      int64         // records of users' topics
	checked    int64         // value of taken at the last call of SetAheadLimit
	committed  int64         // value of taken at the last commit
	turn       progress.Turn // of the last survey
	milestones []milestone   // ascending; the first is the latest one up to limit
}

// milestone says how many records had been taken when a certain event time was reached.
type milestone struct{ time, taken int64 }

// milestonesKept is about how many milestones there are while a task takes records past the limit.
const milestonesKept = 20

// widestGap is the most records between two milestones, and so the error of ahead.past.
const widestGap = 2000

// checkAfter says after how many records a task needs a new limit in any case, as a multiple of
// Config.AheadRecords. A task that had nobody to wait for would otherwise never see that another
// partition has got old records.
const checkAfter = 10

// SetAheadLimit sets the event time up to which the task may take records without waiting for other
// tasks. It reports whether this time has changed.
func (qs *Queues) SetAheadLimit(limit int64) bool {
	a := &qs.ahead
	a.checked = a.taken
	if limit == a.limit {
		return false
	}
	a.limit = limit
	for len(a.milestones) > 1 && a.milestones[1].time <= limit {
		a.milestones = a.milestones[1:]
	}
	return true
}

// SetAheadRecords changes Config.AheadRecords, but not from or to 0. A lower value must exceed
// widestGap, or the slowest task could wait for itself.
func (qs *Queues) SetAheadRecords(n int64) { qs.config.AheadRecords = n }

// NeedsAheadLimit reports whether the task needs a new limit from SetAheadLimit. It does so before
// it has to wait for one.
func (qs *Queues) NeedsAheadLimit() bool {
	a, most := &qs.ahead, qs.config.AheadRecords
	return most > 0 && (a.past() >= most/2 || a.taken-a.checked >= checkAfter*most)
}

// noteTurn takes the limit from a survey with offsets, and reports whether it has changed.
func (qs *Queues) noteTurn(s *progress.Survey) bool {
	if qs.config.AheadRecords <= 0 {
		return false
	}
	qs.ahead.turn = s.Turn(qs.config.Sub, qs.config.Partition)
	return qs.SetAheadLimit(qs.ahead.turn.Until)
}

// Turn returns for which source partition the task waits if it is too far ahead.
func (qs *Queues) Turn() progress.Turn { return qs.ahead.turn }

// IsTooFarAhead reports whether the decoded head of an input must wait for the slowest source.
func (qs *Queues) IsTooFarAhead(input int) bool {
	return qs.config.AheadRecords > 0 && qs.isTooFarAhead(&qs.all[input])
}

func (qs *Queues) isTooFarAhead(q *queue) bool {
	return qs.isAligned(q) && qs.ahead.mustWait(q.time.At, qs.config.AheadRecords)
}

// isAligned reports whether the records of an input wait for the slowest source.
func (qs *Queues) isAligned(q *queue) bool {
	return qs.config.AheadRecords > 0 && !q.in.HasUpstream() && !q.isLoading()
}

// mustWait reports whether the task has taken most records past the limit, and at is past it too.
func (a *ahead) mustWait(at, most int64) bool { return at > a.limit && a.past() >= most }

// past returns how many records past the limit were taken.
func (a *ahead) past() int64 {
	if len(a.milestones) == 0 {
		return 0
	}
	return a.taken - a.milestones[0].taken
}

// take counts a record with an event time.
func (a *ahead) take(at, most int64) {
	a.taken++
	a.newest = max(a.newest, at) // a late record does not mean that the task is less far ahead
	switch n := len(a.milestones); {
	case a.newest <= a.limit:
		a.milestones = append(a.milestones[:0], milestone{a.newest, a.taken})
	case n == 0 || a.taken-a.milestones[n-1].taken >= min(max(1, most/milestonesKept), widestGap):
		a.milestones = append(a.milestones, milestone{a.newest, a.taken})
	}
}

// rollback returns to the committed count of records taken, because a transaction was aborted.
// Otherwise its records would count twice, and the slowest task could wait for itself.
func (a *ahead) rollback() {
	a.taken, a.newest = a.committed, 0
	for n := len(a.milestones); n > 0 && a.milestones[n-1].taken > a.taken; n-- {
		a.milestones = a.milestones[:n-1]
	}
	if n := len(a.milestones); n > 0 {
		a.newest = a.milestones[n-1].time
	}
}
