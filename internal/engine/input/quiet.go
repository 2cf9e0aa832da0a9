package input

import "github.com/kolkstreams/kolk/internal/engine/progress"

// A task judges its own sources as a progress.Surveyor judges those of others. It goes by what it
// has read, and not by what it has committed.
//
// Nobody waits for a partition that has been at its end for MaxIdle, or whose event time has stood
// still for 10 seconds and for twice MaxIdle: see progress.Patience. Such a partition takes the
// newest time of the others. If it then gets older records, their out-of-orderness counts from that
// time. With ordering, it stays at least MaxIdle behind the wall clock.
//
// While a partition is busy and steadily up to 10 seconds behind the wall clock, the watermark
// keeps that distance, so final results and repartition topics can wait that much longer. Without
// ordering, that protects only windows. A delay that varies needs a grace period. A producer that
// is further behind, or sends in batches, needs MaxIdle.
//
// The backlog of a short downtime looks like such a producer. So for up to 10 seconds, where that
// input meets a repartition topic, a row can come before the end of an earlier wait of
// JoinTableWithin.

// quiet is the part of a queue for that. It outlives a Rollback.
type quiet struct {
	hasNoLeader bool // the last survey had no end
	// quietSince is since when the queue has been at its end, and movedAt since when partitionTime has
	// been seenTime. Both may be -1.
	quietSince, movedAt, seenTime int64
	endedAt                       int64 // when it was last at its end
	staleSince                    int64 // when it was first at its end after NoteAdvance, or -1
}

func newQuiet() quiet { return quiet{quietSince: -1, movedAt: -1, staleSince: -1} }

func (qs *Queues) patience() progress.Patience {
	return progress.PatienceOf(qs.config.MaxIdle, qs.config.CloseIdle)
}

// NoteQuiet notes since when the inputs have been read to their known ends, and since when their
// times stand still. Call it often.
func (qs *Queues) NoteQuiet(now int64) {
	qs.noteArrivals(now)
	for i := range qs.all {
		q := &qs.all[i]
		if q.isAtEnd() {
			q.noteEnd(now)
		} else {
			q.quietSince = -1
		}
		// Its time may also stand still because no records come, or because the task does not take them.
		isPause := qs.patience().IsPause(max(q.atEndFor(q.quietSince, now), now-q.endedAt))
		if q.partitionTime != q.seenTime || q.movedAt < 0 || isPause {
			q.seenTime, q.movedAt = q.partitionTime, now
		}
	}
}

// noteEnd is called while the input is at its end. A driver may set its clock back.
func (q *quiet) noteEnd(now int64) {
	q.endedAt = now
	if q.staleSince < 0 || q.staleSince > now {
		q.staleSince = now
	}
	if q.quietSince < 0 || q.quietSince > now {
		q.quietSince = now
	}
}

// atEndFor returns for how many ms the input has been at its end, counted from a time; -1 if it is
// not.
func (q *queue) atEndFor(since, now int64) int64 {
	switch {
	case !q.started:
		return never
	case since < 0 || !q.isAtEnd():
		return -1
	}
	return now - since
}

// CountsAsRead reports whether nobody waits for a source any longer.
func (qs *Queues) CountsAsRead(input int, now int64) bool {
	p, q := qs.patience(), &qs.all[input]
	isStalled := q.movedAt >= 0 && p.IsStalled(now-q.movedAt)
	return p <= 0 || p.IsIdle(q.atEndFor(q.quietSince, now)) || isStalled
}

// NoteAdvance says that an input has had a record that was not old.
func (qs *Queues) NoteAdvance(input int) { qs.all[input].staleSince = -1 }

// IdleFor returns for how many ms an input has been at its end; -1 if it is not. Only NoteAdvance
// restarts that time, so old and dropped records do not.
func (qs *Queues) IdleFor(input int, now int64) int64 {
	q := &qs.all[input]
	return q.atEndFor(q.staleSince, now)
}

// Postpone leaves a pause of some ms out of the idle times.
func (qs *Queues) Postpone(by int64) {
	for i := range qs.all {
		q := &qs.all[i]
		if q.quietSince >= 0 {
			q.quietSince += by
		}
		if q.staleSince >= 0 {
			q.staleSince += by
		}
	}
}

// NoteOutage says that the brokers have been away. Sources are idle only from the next survey on.
func (qs *Queues) NoteOutage() {
	for i := range qs.all {
		qs.all[i].hasNoLeader = true
	}
	qs.outages++
}

// Outages returns how often NoteOutage was called.
func (qs *Queues) Outages() int { return qs.outages }

// noteLeader notes whether a survey has the end of a source.
func (q *queue) noteLeader(hasAnswered bool) {
	if hasAnswered && q.hasNoLeader { // while producers could not write, it was neither idle nor stalled
		q.idleSince, q.quietSince, q.movedAt, q.staleSince = -1, -1, -1, -1
	}
	q.hasNoLeader = !hasAnswered
}
