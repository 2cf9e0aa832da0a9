package input

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// The topics do not say when a record has reached them. So an Ordered task notes where it has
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
	mostBehind int64 // see MostOutOfOrder
}

// noteDisorder is called when the head of a queue is taken, before takePlace. It has the argument
// and the result of Take.
func (qs *Queues) noteDisorder(q *queue, reached int64) (isOutOfOrder bool) {
	taken, s := &qs.taken, q.headStamp()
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
	if q.in.Delay != graph.NoDelay || s.Time < 0 {
		return false
	}
	if s.Time < taken.latest {
		q.behind++
		q.mostBehind = max(q.mostBehind, taken.latest-s.Time)
	}
	// Once its time has come, a replay gives a record of the future a later place.
	isUntrusted := !q.in.Repartition && !q.time.HasOtherClock && q.time.At > s.Time
	return isOvertaken || isUntrusted || s.Time < reached
}

// OutOfOrder returns how many records of an input an Ordered task has taken after later ones since
// it was opened, because they had not reached Kafka then.
func (qs *Queues) OutOfOrder(input int) int64 { return qs.all[input].behind }

// MostOutOfOrder returns how far the records of OutOfOrder were behind at most, in milliseconds.
func (qs *Queues) MostOutOfOrder(input int) int64 { return qs.all[input].mostBehind }
