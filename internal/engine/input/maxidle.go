package input

import (
	"math"

	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Under ordering, MaxIdle belongs to each record. A record that has been in Kafka for MaxIdle is at
// least that old, so all earlier ones have come if producers are as quick as the user says. Until
// then it waits for each source partition that has not passed it: in its own task, and upstream of
// the task's sorted topics. Afterwards it needs ends that were asked for after its wait.
//
// With a MaxIdle of 2 s, and an order that is joined after a repartition topic:
//
//	0.0 s  the first task learns of the order, which waits for a quiet topic that is merged there
//	0.5 s  that topic gets a later record, so the order goes on; its stamp says 0.5 s
//	0.6 s  the second task learns of it, so there its wait has begun at 0.1 s
//	2.1 s  the wait for the quiet prices is over; the next survey gives the permit
//
// Without ordering, the wait belongs to the empty queue: see queue.idleSince.
//
// A wait at each source could not end early, and would delay branches that need no order. A wait by
// event time would not cover imports.

// MostWaitAtRest is the longest wait that a pause sits out, in ms. It must hold within seconds,
// even if MaxIdle is an hour. A task that rests without Halt.KeepsWaits waits no longer for sources
// upstream.
const MostWaitAtRest = 3000

// releasesAtRest is for how many ms of a pause longer waits for a task's own sources still end. The
// records that are left stay in their topic.
const releasesAtRest = 2000

// noWait is the beginning and the end of a wait that is long over.
const noWait = order.Beginning

// recordWaits is what the queues know of these waits, beside their arrivals. Nothing is stored, so
// a new owner begins all waits anew.
type recordWaits struct {
	areUsed bool // the topology is ordered, and has a MaxIdle
	// areReported is set if commits say which places wait here. Records that are due downstream
	// would wait a second time otherwise, behind later ones.
	areReported bool
	now         int64 // at the last Choose
	toWall      int64 // the wall clock less that of the queues
	startedAt   int64 // the first now
	resumedAt   int64 // no wait has begun earlier
	pausedAt    int64 // when a pause has stopped the sources; never if none has
	waited      int64 // by the record that Choose has returned
	lastWaited  int64 // by the record that was taken last
}

func newRecordWaits(c *Config) recordWaits {
	areUsed := c.Plan.IsOneLog() && c.MaxIdle > 0 && !c.IsReplay
	return recordWaits{areUsed: areUsed, areReported: areUsed && len(c.Plan.SortedTopics(c.Sub, c.App)) > 0,
		startedAt: never, resumedAt: noWait, pausedAt: never}
}

// restart begins all waits anew. Producers need time to send what they could not in an outage.
func (w *recordWaits) restart() { w.resumedAt = never }

func (w *recordWaits) noteTime(now int64, isPaused bool) {
	w.now, w.resumedAt, w.pausedAt = now, min(w.resumedAt, now), min(w.pausedAt, now)
	w.startedAt = min(w.startedAt, now)
	if !isPaused {
		w.pausedAt = never
	}
}

// noteChosen takes when the wait of the first head has begun.
func (w *recordWaits) noteChosen(began, now, wait int64) {
	w.waited = max(0, min(now-began, wait, math.MaxInt32))
}

func (w *recordWaits) noteTaken() { w.lastWaited = w.waited }

// NoteWall says what the wall clock shows, in ms. Call it often.
func (qs *Queues) NoteWall(now, wall int64) { qs.waits.toWall = wall - now }

// noteArrivals needs the present time. That of a question is older than what was fetched since.
func (qs *Queues) noteArrivals(now int64) {
	qs.waits.noteTime(now, qs.halt.isStrict)
	for i := 0; qs.waits.areUsed && i < len(qs.all); i++ {
		q := &qs.all[i]
		q.arrivals.note(max(q.position, q.end), q.committed.next, now, qs.config.MaxIdle)
	}
}

// waitBegan returns from when the wait of an input's head counts, or noWait.
func (qs *Queues) waitBegan(q *queue, now int64) int64 {
	if !qs.waits.areUsed || qs.expectsNoMore {
		return noWait
	}
	// A record may go with a later one that has waited longer. Otherwise that one would wait again for
	// each earlier record. Its own time limits that, since the later one may be dated ahead.
	began := qs.ownWaitBegan(q, now)
	earliest := began
	for i := range qs.all {
		other := &qs.all[i]
		if other != q && other.len() > 0 {
			earliest = min(earliest, qs.ownWaitBegan(other, now))
		}
		if other.in.IsSorted && other.len() > 0 {
			earliest = min(earliest, other.arrivals.of(other.next, now))
		}
	}
	if q.headStamp().Time == order.Beginning { // no stamp says how long it has waited in a cycle
		earliest = noWait
	}
	began = min(began, max(earliest, q.turnTime()-qs.waits.toWall))
	// A wrong date has the place of a record behind it. It would pass records that are still within
	// MaxIdle of that place, if it went by its own arrival.
	hasWitnessPlace := q.known && q.time.Behind.HasSeenRecords() && q.time.At > q.turnTime()
	if hasWitnessPlace {
		began = max(began, min(q.turnTime()-qs.waits.toWall, q.arrivals.of(q.position-1, now)))
	}
	return max(began, min(qs.waits.resumedAt, now))
}

// ownWaitBegan is waitBegan without regard to other records.
func (qs *Queues) ownWaitBegan(q *queue, now int64) int64 {
	var waited int64
	if q.in.IsSorted {
		waited = int64(q.headStamp().Waited)
	}
	if waited >= qs.config.MaxIdle { // so the oldest permits cover it, which a backlog needs
		return noWait
	}
	return q.arrivals.of(q.recs[q.head].Offset, now) - waited
}

// KnownFor returns for how many ms the task has known of the head that Choose has returned. It is
// 0 unless records wait for MaxIdle.
func (qs *Queues) KnownFor(input int) int64 {
	if !qs.waits.areUsed {
		return 0
	}
	now := qs.waits.now
	return now - qs.all[input].arrivals.of(qs.Head(input).Offset, now)
}

// slowAdvance returns when the record came that has last moved the time of an empty input, if that
// took longer than MaxIdle; else noWait. Such an input is behind, not idle, so waits for it begin
// anew. Otherwise records would miss the rows of a producer that is slow but never pauses for
// MaxIdle. Records that leave its time where it is, such as rows that are sent again, bring the end
// of no wait nearer, and so prolong none.
func (qs *Queues) slowAdvance(empty *queue) int64 {
	wasSlow := empty.source.Time < empty.advancedAt+qs.waits.toWall-qs.config.MaxIdle
	if qs.expectsNoMore || !wasSlow {
		return noWait
	}
	return empty.advancedAt
}

// noteArrivalOfAdvance is called when the head of a source is taken, before takePlace.
func (qs *Queues) noteArrivalOfAdvance(q *queue) {
	if s := q.headStamp(); qs.waits.areUsed && !q.in.IsSorted && s.IsWatermark() && s.Time > q.source.Time {
		q.advancedAt = q.arrivals.of(q.recs[q.head].Offset, qs.waits.now)
	}
}

// endOfWait returns the end of a wait for the task's own sources.
func (qs *Queues) endOfWait(began int64) int64 {
	end := span.Add(began, qs.config.MaxIdle)
	// Records would fall due one by one for all of MaxIdle, and the pause would not hold until then.
	outlastsPause := qs.halt.isStrict && end > span.Add(qs.waits.pausedAt, releasesAtRest)
	if outlastsPause && qs.config.MaxIdle > MostWaitAtRest && !qs.halt.AwaitsAll {
		return never
	}
	return end
}

// endOfWaitUpstream returns the end of a wait for the sources upstream of sorted topics.
func (qs *Queues) endOfWaitUpstream(began int64) int64 {
	if qs.halt.Rests && !qs.halt.KeepsWaits {
		return min(qs.endOfWait(began), began+MostWaitAtRest)
	}
	return qs.endOfWait(began)
}

// dueWithin is for how many ms after the end of its wait a record is still on time.
const dueWithin = 1000

// LagsByMaxIdle reports whether the task takes its records as soon as MaxIdle lets it. Its lag is
// no backlog then.
func (qs *Queues) LagsByMaxIdle(now int64) bool {
	if !qs.waits.areUsed {
		return false
	}
	input, w := qs.Wait(now)
	if input < 0 {
		return false
	}
	// If records need not wait, a backlog may well be younger than MaxIdle.
	needsWait := w.Reason == MaxIdle || qs.waits.lastWaited >= qs.config.MaxIdle
	// A slow producer can prolong the wait without end, which the alert on lag must show.
	isOnTime := now-dueWithin < qs.endOfWait(qs.waitBegan(&qs.all[input], now))
	return needsWait && isOnTime
}

// IsPacedByMaxIdle is LagsByMaxIdle, and also true while a slow producer prolongs a wait.
func (qs *Queues) IsPacedByMaxIdle(now int64) bool {
	if !qs.waits.areUsed {
		return false
	}
	_, w := qs.Wait(now)
	return w.Reason == MaxIdle || qs.LagsByMaxIdle(now)
}

// BeginResults makes the results of the record from Choose inherit its stamp.
func (qs *Queues) BeginResults(input int, stamper *order.Stamper) {
	q := &qs.all[input]
	s := q.headStamp()
	flags := s.Flags &^ order.Lagging
	if q.in.Disorder == 0 { // it is sorted now, so its results keep their order
		flags &^= order.Unsorted | order.OldRow
	}
	stamper.Begin(&s.Place, flags, int32(qs.waits.waited))
}

// MostLent returns the latest time that a source at its end may take from others, in a survey that
// was asked for at some moment. A clock would pass records that are on their way otherwise. reached
// is the newest time of the others, plus the time for which they have been idle. It replaces the
// wall clock if it is later, so that a clock which is ahead holds no result back for long.
func (qs *Queues) MostLent(asked, reached int64) int64 {
	sendsAllDue := qs.halt.Rests && !qs.halt.Levels && !qs.halt.KeepsWaits
	if !qs.waits.areUsed || sendsAllDue {
		return never
	}
	return max(asked+qs.waits.toWall, reached) - int64(qs.patience())
}
