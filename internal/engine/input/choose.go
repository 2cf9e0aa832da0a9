package input

import (
	"math"

	"github.com/kolkstreams/kolk/internal/engine/order"
)

// Choose returns the input whose head goes next, or -1 if that must wait: see Wait. The heads must
// be decoded, except those of sorted inputs. Without ordering, it returns a single input even if
// that is empty. Ask IsTooFarAhead before you take the head.
func (qs *Queues) Choose(now int64) int {
	if qs.isSingle {
		return 0
	}
	return qs.chooseOfMany(now)
}

// chooseOfMany is not inlined, so that Choose is.
//
//go:noinline
func (qs *Queues) chooseOfMany(now int64) int {
	qs.noteArrivals(now)
	input, w := qs.choose(now)
	if w.Reason != NoReason {
		return -1
	}
	return input
}

// choose returns the input whose head is first, or why it must not be taken yet.
func (qs *Queues) choose(now int64) (input int, w Wait) {
	qs.settleTombstones()
	input, isHeld := qs.first()
	if input >= 0 {
		w = qs.waitOf(input, now)
		if w.Reason == NoReason {
			w = qs.waitForBehind()
		}
		return input, w
	}
	for i := range qs.all {
		qs.all[i].idleSince = -1
	}
	if isHeld {
		return -1, Wait{Reason: Rows, Until: never}
	}
	return -1, Wait{Reason: NoInput, Until: never}
}

// first returns the input whose head has the earliest place or event time, or -1. For equal times
// it takes rows, and else the input that was declared first, so that the order does not depend on
// the speed of fetching. isHeld is set if it has left out a head that waits for rows.
func (qs *Queues) first() (input int, isHeld bool) {
	input = -1
	for i := range qs.all {
		switch waits, _ := qs.awaitsRows(i); {
		case waits:
			isHeld = true
		case !qs.hasHead(i):
		case input < 0 || qs.isBefore(&qs.all[i], &qs.all[input]):
			input = i
		}
	}
	return input, isHeld
}

// HasRecords reports whether an input that is not stopped has a record in its queue.
func (qs *Queues) HasRecords() bool {
	for i := range qs.all {
		if qs.all[i].len() > 0 && !qs.IsStopped(i) {
			return true
		}
	}
	return false
}

// hasHead reports whether an input has a record whose turn can be decided.
func (qs *Queues) hasHead(input int) bool {
	q := &qs.all[input]
	return q.known || q.len() > 0 && qs.IsSorted(input)
}

// isBefore reports whether the head of a goes before that of b, which was declared earlier.
func (qs *Queues) isBefore(a, b *queue) bool {
	switch {
	case qs.isOneLog:
		// The times nearly always decide, which saves copying both places.
		if x, y := a.headStamp().Time, b.headStamp().Time; x != y && min(x, y) > order.Beginning {
			return x < y
		}
		first, second := a.turn(), b.turn()
		return first.Compare(&second) < 0
	case a.isLoading() != b.isLoading():
		return a.isLoading()
	case a.goesAt != b.goesAt:
		return a.goesAt < b.goesAt
	}
	return a.in.HasRows && !b.in.HasRows
}

// turn returns the place by which the head is compared with those of other inputs. A record without
// a place goes by its time, as without ordering. It would overtake all unread rows.
func (q *queue) turn() order.Place {
	p := q.headStamp().Place
	// A deploy that adds or removes an input shifts the ranks, but records in flight keep theirs.
	// Results of clocks have neither a path nor a rank.
	if q.in.IsSorted && p.Path != 0 {
		p.Source = q.in.UpstreamRanks.Clamp(p.Source)
	}
	if p.Time > order.Beginning || !q.in.Repartition {
		return p
	}
	p = order.Place{Time: q.recs[q.head].Time}
	if !q.in.HasRows {
		p.Source = math.MaxUint64
	}
	return p
}

// turnTime is the time of turn.
func (q *queue) turnTime() int64 {
	if at := q.headStamp().Time; at > order.Beginning || !q.in.Repartition {
		return at
	}
	return q.recs[q.head].Time
}

// HeadPlace returns the place of an input's next record. Unless the input is sorted, that must be
// decoded. Without ordering, places only compare as Choose does. For a source that Build sorts, it
// is the least place that this or a later record can have.
func (qs *Queues) HeadPlace(input int) order.Place {
	q := &qs.all[input]
	if qs.isOneLog {
		p := q.turn()
		if q.in.Disorder > 0 {
			p.Time = q.headTurn.Time - q.in.Disorder
		}
		return p
	}
	unread := order.Source{Time: order.Beginning, LoadEnd: q.source.LoadEnd}
	p := order.Place{Time: unread.TimeOf(q.recs[q.head].Offset, q.goesAt)}
	if !q.in.HasRows {
		p.Source = 1
	}
	return p
}
