package input

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// A record is out of order if the task has passed its place, or if it is behind its own partition
// and was not sorted. This file finds the deadlines that such a record may miss: see
// graph.Deadline. It knows no keys, so package readers asks the operators whether the record has
// missed them.

// ReplayHeader has the ID of the letter in a replayed record.
const ReplayHeader = "kolk.replay"

// Overdue describes the records of an input that have missed a deadline since the task was opened.
// ForgetDisorder clears all but their count.
type Overdue struct {
	Records  int64
	Deadline *graph.Deadline // that the last of them has missed
	// NeededIdle is a MaxIdle that would have covered them all, in ms; 0 if all have kept to it.
	NeededIdle int64
	// Lag is by how many ms they were out of order within their own partition, if that was the cause.
	// It is 0 for a topic that Build sorts.
	Lag int64
	// Ahead is by how many ms a record of the future had taken the task past the wall clock, if that
	// was the main cause for one of them.
	Ahead int64
	// WasInSeconds is set if the time of one of them LooksLikeSeconds.
	WasInSeconds bool
}

// Overdue returns that of an input.
func (qs *Queues) Overdue(input int) Overdue { return qs.all[input].overdue }

// lateness says how late the head of a queue is. Its times are in ms.
type lateness struct {
	at            int64 // the event time by which it is judged
	reached       int64 // by the task, or by its own partition
	lag           int64 // see Overdue
	isWithinDelay bool  // it is only out of order in its partition, by no more than MaxIdle
	misses        []Miss
}

// Miss is a deadline that a record may miss.
type Miss struct {
	*graph.Deadline
	// IsPresumed is set if the record needs only to reach the node: see graph.Deadline.NeedsProof.
	IsPresumed bool
}

// noteLateness sets qs.late, and reports whether a head comes after a later record. passed is the
// time that the task has reached, and isOvertaken is set if it has taken a later place.
func (qs *Queues) noteLateness(q *queue, passed int64, isOvertaken bool) (isLate bool) {
	s, l := q.headStamp(), &qs.late
	at, place := min(q.time.At, s.Time), s.Time
	switch {
	case s.Flags&order.OtherClock != 0:
		// The place of a tombstone is an estimate. Within an import it is long past, and each
		// delete would count.
		at, place, isOvertaken = q.time.At, max(q.time.At, place), false
	case q.in.IsHeldUpstream() || s.Flags&order.SetBack != 0: // its time is old by design
		at = place
	}
	// A task upstream has passed the record, and the queue has raised its place to keep the order of
	// that writer.
	wasPassedUpstream := s.Flags&order.Inexact != 0 && !q.in.IsHeldUpstream()
	wasPassed := isOvertaken || place < passed || wasPassedUpstream
	lag := place - at
	isStraggler := s.Flags&order.Straggler != 0
	if isStraggler && lag > 0 { // its place is a delay before that of its partition
		lag += qs.config.MaxIdle
	}
	isUnsorted := lag > qs.config.MaxIdle && !wasPassedUpstream
	l.at, l.reached, l.lag = at, max(passed, place), 0
	l.isWithinDelay = !wasPassed && !isUnsorted
	if (isUnsorted || l.isWithinDelay) && !isStraggler {
		l.lag = lag
	}
	provenDelay := l.reached - at
	if wasPassed {
		provenDelay += qs.config.MaxIdle // the task has waited that long for it
	}
	return provenDelay >= order.LeastDelay
}

// checkDeadlines is called for a head that is no result of a clock, and is not dated ahead.
func (qs *Queues) checkDeadlines(q *queue, passed int64, isOvertaken bool) {
	for i := range qs.all {
		passed = max(passed, qs.all[i].restoredTo)
	}
	isLate := qs.noteLateness(q, passed, isOvertaken)
	if !isLate || isReplayed(&q.recs[q.head]) { // dlq replay has its own warning
		return
	}
	l := &qs.late
	for i := range q.in.Deadlines {
		d := &q.in.Deadlines[i]
		isTooLate := qs.isTooLate(d, l.at, l.reached-l.at)
		isPresumed := isTooLate && !d.NeedsProof && !l.isWithinDelay
		// A join that has a row does not wait for another, so a row can miss it within its allowance.
		if isPresumed || isTooLate && d.Kind != graph.AfterGrace || d.Kind == graph.RowAtJoin {
			l.misses = append(l.misses, Miss{d, isPresumed})
		}
	}
}

// Misses returns those of the record of the last Take. Nearly always, there is none.
func (qs *Queues) Misses() []Miss { return qs.late.misses }

// CountOverdue says that the record has missed a deadline from Misses. Call it before Pop.
func (qs *Queues) CountOverdue(input int, d *graph.Deadline) {
	x, l := &qs.all[input].overdue, &qs.late
	x.Records++
	x.Deadline, x.Lag = d, max(x.Lag, l.lag)
	if !l.isWithinDelay {
		x.NeededIdle = max(x.NeededIdle, qs.idleToCover(l.at, l.reached, qs.KnownFor(input)))
	}
	wall := qs.waits.now + qs.waits.toWall
	if ahead := l.reached - wall; ahead >= order.LeastDelay && ahead > wall-l.at {
		x.Ahead = max(x.Ahead, ahead)
	}
	x.WasInSeconds = x.WasInSeconds || LooksLikeSeconds(l.at)
}

// isTooLate reports whether a record of some time, which is so many ms behind, is past a deadline.
func (qs *Queues) isTooLate(d *graph.Deadline, at, behind int64) bool {
	switch d.Kind {
	case graph.RecordAtJoin:
		return qs.newestOf(d.Others) > at
	case graph.RowAtJoin: // a row goes before the records of its own time
		return behind >= d.Allowance && qs.newestOf(d.Others) >= at
	}
	return behind > d.Allowance
}

// newestOf returns the latest event time that the task has taken from some sources, or -1. Rows
// that are loaded first are meant to be found by earlier records, so they do not count.
func (qs *Queues) newestOf(sources []*graph.Node) int64 {
	newest := int64(-1)
	for i := range qs.all {
		switch q := &qs.all[i]; {
		case !slices.Contains(sources, q.in.Node):
		case q.source.Time >= 0:
			newest = max(newest, q.partitionTime)
		case q.restoredTo > 0:
			newest = max(newest, q.restoredTo)
		}
	}
	return newest
}

// noteRestore is called when an input starts. After a savepoint was restored, a repartition topic
// is new and has no place yet, so the stream time of the task stands in for it. Otherwise a slow
// row that comes before its first record would go unreported.
func (q *queue) noteRestore(m *meta.Meta) {
	isRestored := m.RestoredAt() > 0 || m.RecomputedAt() > 0
	if q.in.Repartition && q.source.Time < 0 && isRestored {
		q.restoredTo = max(m.StreamTime(), 0)
	}
}

func isReplayed(r *Record) bool {
	return slices.ContainsFunc(r.Headers, func(h Header) bool { return h.Key == ReplayHeader })
}
