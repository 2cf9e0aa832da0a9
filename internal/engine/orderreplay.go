package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// This file has what a replay needs: the order in which to take records, and whether the
// application has kept to that order. The topics do not say when a record has reached them.

// disorder notes where an Ordered task has deviated from the order of the log.
type disorder struct {
	furthest     order.Place // of all records that were taken
	behind       []int64     // by input: see OutOfOrder
	mostBehind   []int64     // by input: see MostOutOfOrder
	disorderedAt *int64      // see meta.Order.Disorder
}

// noteUnorderedPast is called with the committed offset of each input.
func (t *Task) noteUnorderedPast(input int, m *meta.Meta) {
	if t.hasPlaces(input) && m.PartitionTime >= 0 && !m.IsOrdered() {
		*t.order.disorderedAt = t.env.Wall()
	}
}

func (t *Task) hasPlaces(input int) bool {
	in := t.Sub.Inputs[input]
	return t.order != nil && (in.IsSorted || !in.IsInternal())
}

// isSwitched reports whether an offset is from before Ordered was added or removed. The task then
// commits at once. An idle partition would keep its cursor otherwise, which 0.4.0 refuses.
func (t *Task) isSwitched(input int, m *meta.Meta) bool {
	return t.hasPlaces(input) != m.IsOrdered() || t.Sub.Inputs[input].IsSorted != (m.Cursor != nil)
}

// noteDisorder is called when the head of an input is taken, before its place is noted.
func (t *Task) noteDisorder(input int, s *order.Stamp) {
	o, q, in := t.order, &t.queues[input], t.Sub.Inputs[input]
	if o.latest == order.Beginning { // a new owner goes on from the places of the last one
		for i := range t.queues {
			if t.queues[i].partitionTime >= 0 {
				o.latest = max(o.latest, t.queues[i].source.Time)
			}
		}
		o.furthest = order.Place{Time: o.latest}
	}
	isOvertaken := s.Compare(&o.furthest) < 0
	if !isOvertaken {
		o.furthest = s.Place
	}
	if in.Delay != graph.NoDelay || s.Time < 0 {
		return
	}
	if s.Time < o.latest {
		o.behind[input]++
		o.mostBehind[input] = max(o.mostBehind[input], o.latest-s.Time)
	}
	// Once its time has come, a replay gives a record of the future a later place.
	isUntrusted := !in.Repartition && !q.hasOtherClock && q.time > s.Time
	if isOvertaken || isUntrusted || s.Time < *t.nudged {
		*o.disorderedAt = t.env.Wall()
	}
}

// OutOfOrder returns how many records of an input an Ordered task has taken after later ones since
// it was opened, because they had not reached Kafka then.
func (t *Task) OutOfOrder(input int) int64 {
	if t.order == nil {
		return 0
	}
	return t.order.behind[input]
}

// MostOutOfOrder returns how far the records of OutOfOrder were behind at most, in milliseconds.
func (t *Task) MostOutOfOrder(input int) int64 {
	if t.order == nil {
		return 0
	}
	return t.order.mostBehind[input]
}

// HeadPlace returns the place of an input's next record. Unless the input is sorted, NextTime must
// have found that. Without Ordered, places only compare as isBefore does.
func (t *Task) HeadPlace(input int) order.Place {
	if t.order != nil {
		return t.turnOf(input)
	}
	q := &t.queues[input]
	unread := order.Source{Time: order.Beginning, LoadEnd: q.source.LoadEnd}
	p := order.Place{Time: unread.TimeOf(q.recs[q.head].Offset, q.time)}
	if !t.Sub.Inputs[input].HasRows {
		p.Source = 1
	}
	return p
}

// hasAwaitedRows reports whether a queue has rows for which streams wait.
func (t *Task) hasAwaitedRows() bool {
	for i, in := range t.Sub.Inputs {
		if in.AwaitedOrigins != nil && !in.AwaitsRows && t.queues[i].len() > 0 {
			return true
		}
	}
	return false
}
