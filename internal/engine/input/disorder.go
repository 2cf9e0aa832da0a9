package input

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// The topics do not say when a record has reached them. So an ordered task notes where it has
// deviated from the order of the log, which a replay would keep.

// takenPlaces has the places that were taken since the last Rollback.
type takenPlaces struct {
	latest   int64       // the time of the latest one that is a watermark
	furthest order.Place // of all records
}

func noPlaces() takenPlaces { return takenPlaces{latest: order.Beginning} }

// disorder counts the records of an input that came too late. It outlives a Rollback.
type disorder struct {
	behind     int64 // see OutOfOrder
	overdue    Overdue
	restoredTo int64 // see noteRestore; else 0
}

// noteDisorder is called when the head of a queue is taken, before takePlace. It has the argument
// and the result of Take.
func (qs *Queues) noteDisorder(q *queue, reached int64) (isOutOfOrder bool) {
	taken, s := &qs.taken, q.headStamp()
	qs.late.misses = qs.late.misses[:0]
	// The task that sorts such a source judges its order. But only this one can tell that a record of
	// the future has got an early place.
	if q.in.Disorder > 0 {
		return !q.time.HasOtherClock && q.time.At > s.Time && s.Time >= 0
	}
	if taken.latest == order.Beginning { // a new owner goes on from the places of the last one
		for i := range qs.all {
			if qs.all[i].partitionTime >= 0 {
				taken.latest = max(taken.latest, qs.all[i].source.Time)
			}
		}
		taken.furthest = order.Place{Time: taken.latest}
	}
	isOvertaken := s.Compare(&taken.furthest) < 0
	if !isOvertaken {
		taken.furthest = s.Place
	}
	if s.IsWatermark() {
		taken.latest = max(taken.latest, s.Time)
	}
	// The results of clocks come late by design, and no MaxIdle changes that.
	mayBeOfClock := q.in.Delay != graph.NoDelay && s.HasNoSource()
	passed := max(taken.latest, reached)
	// A record dated ahead takes the last, maybe old, place of its partition. It is not slow.
	isDatedAhead := !q.time.HasOtherClock && q.time.At > s.Time && (!q.in.Repartition || q.time.At >= passed)
	mayBeSlow := !mayBeOfClock && !isDatedAhead && s.Time >= 0
	if mayBeSlow && len(q.in.Deadlines) > 0 {
		qs.checkDeadlines(q, passed, isOvertaken)
	}
	// Few processors have periodic timers, and a recomputation finds out which do.
	if q.in.Delay > graph.MaybeTimers || s.Time < 0 {
		return false
	}
	if s.Time < taken.latest && q.in.Delay == graph.NoDelay {
		q.behind++
	}
	// Once its time has come, a replay gives a record of the future a later place.
	isUntrusted := !q.in.Repartition && isDatedAhead
	return isOvertaken || isUntrusted || s.Time < reached
}

// liveWithin is by how many ms a task may be behind the wall clock for its input to count as live.
const liveWithin = 60_000

// backlogWithin is for how many ms after its start a task may get the records of a short downtime,
// which tasks upstream must first pass on.
const backlogWithin = 10_000

// idleToCover returns a MaxIdle with which a record of some time would have come before the task
// passed it. waited is the part of its age that it has spent in this task.
func (qs *Queues) idleToCover(late, passed, waited int64) int64 {
	needed := passed - late + max(qs.config.MaxIdle, 0)
	wall := qs.waits.now + qs.waits.toWall
	started := qs.waits.startedAt
	isOfDowntime := late-qs.waits.toWall < started && qs.waits.now-waited-backlogWithin < started
	if wall-passed > liveWithin || isOfDowntime { // in an import or after a downtime, its age says nothing
		return needed
	}
	return max(needed, wall-late-waited)
}

// OutOfOrder returns how many records of an input an ordered task has taken after later ones since
// it was opened, because they had not reached Kafka then.
func (qs *Queues) OutOfOrder(input int) int64 { return qs.all[input].behind }

// ForgetDisorder forgets how late the records of an input were. Their counts stay.
func (qs *Queues) ForgetDisorder(input int) {
	q := &qs.all[input]
	q.overdue = Overdue{Records: q.overdue.Records}
}
