package input

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// This file gives records their times and places: rules 1, 6 and 7 of package order.

// EventTime is what decoding has found out about the time of a record.
type EventTime struct {
	At int64 // ms
	// HasOtherClock is set if At is not by the clock of its topic: see order.Times.
	HasOtherClock bool
	IsEstimated   bool         // the record has no time of its own
	IsRedated     bool         // see meta.Redated
	Wall          int64        // see order.Rules
	Behind        order.Behind // see Queues.LookAhead
	NotBefore     int64        // the earliest place of a replayed record; 0 for others
}

// Of returns the times of the record that has this event time.
func (t *EventTime) Of(r *Record) order.Times {
	return order.Times{Offset: r.Offset, Timestamp: r.Time, At: t.At, HasOtherClock: t.HasOtherClock}
}

// placing is the part of a queue that gives its records places, beside progressed.source.
type placing struct {
	rank      uint64 // see order.Place.Source
	isOrdered bool
	maxAhead  int64
	// hasTurns is set if the records go through order.Source. Without ordering, that is only needed
	// for tombstones.
	hasTurns bool

	// The rest is of the decoded head.

	stamp     order.Stamp // under ordering, unless the input is sorted
	goesAt    int64       // without ordering: the time by which it is compared with other heads
	headTurn  order.Turn  // with hasTurns
	isInDoubt bool        // see tombstone.go
}

// Rank returns the order.Place.Source of the records of a source.
func (qs *Queues) Rank(input int) uint64 { return qs.all[input].rank }

func newPlacing(c *Config, in *graph.Input) placing {
	p := placing{rank: uint64(in.Rank) << 32, stamp: order.Unordered(), isOrdered: c.Plan.IsOneLog(),
		maxAhead: c.MaxAhead}
	if in.IsMatch() {
		p.rank |= uint64(meta.NameHash(in.Name))
	}
	p.hasTurns = !in.Repartition && (p.isOrdered || weighsTombstones(c, in))
	return p
}

// goAt sets the time at which the head of a source goes.
func (p *placing) goAt(at int64) { p.stamp.Time, p.goesAt = at, at }

// HasTurns reports whether SetTime needs EventTime.Wall and EventTime.Behind for an input.
func (qs *Queues) HasTurns(input int) bool { return qs.all[input].hasTurns }

// Undecoded returns the head of an input if it has no time yet, or nil. Decode it, and then call
// SetTime or Pop.
func (qs *Queues) Undecoded(input int) *Record {
	if q := &qs.all[input]; !q.known && q.head < len(q.recs) {
		return &q.recs[q.head]
	}
	return nil
}

// SetTime gives the head of an input its event time.
func (qs *Queues) SetTime(input int, t EventTime) {
	q := &qs.all[input]
	q.known, q.time, q.goesAt = true, t, t.At
	if q.hasTurns {
		q.placeHead()
	}
	if t.NotBefore > 0 {
		q.goesAt = max(q.goesAt, t.NotBefore)
		q.stamp.Postpone(t.NotBefore)
	}
	if qs.Levels() || qs.waits.areReported {
		qs.hasUncommitted = true // the frontier needs the place at which the source stops or waits
	}
}

func (q *queue) placeHead() {
	r := &q.recs[q.head]
	q.headTurn = q.turnOf(r, &q.time)
	// The other fields stay zero. A literal would be built on the stack and copied, for each record.
	s := &q.stamp
	s.Time, s.Flags = q.headTurn.Time, q.headTurn.Flags
	s.Source, s.Partition, s.Offset = q.rank, q.partition.Partition, r.Offset
	if q.in.Disorder > 0 {
		s.Time, s.Flags = q.source.Loosen(q.time.Of(r), q.headTurn, q.in.Disorder)
	}
	q.isInDoubt = q.headTurn.IsInDoubt()
	if q.isInDoubt {
		q.goAt(r.Time)
	}
}

// IsDecoded reports whether an input has a head with a time.
func (qs *Queues) IsDecoded(input int) bool { return qs.all[input].known }

// HeadTime returns the time of an input's decoded head. It is valid until the head changes. Do not
// change it.
func (qs *Queues) HeadTime(input int) *EventTime { return &qs.all[input].time }

// turnOf returns the turn of the next record of a source.
func (q *queue) turnOf(r *Record, t *EventTime) order.Turn {
	return q.source.Next(t.Of(r), t.Behind, q.rules(t.Wall))
}

func (q *queue) rules(wall int64) order.Rules {
	return order.Rules{Wall: wall, HasRows: q.in.HasRows, IsOrdered: q.isOrdered,
		DropsWrongDates: q.in.DropsWrongDates, MaxAhead: q.maxAhead, MaxDelay: q.in.MaxDelay}
}

// HeadStamp returns the stamp of an input's head under ordering. It is valid until the head
// changes. Do not change it.
func (qs *Queues) HeadStamp(input int) *order.Stamp { return qs.all[input].headStamp() }

func (q *queue) headStamp() *order.Stamp {
	if q.in.IsSorted {
		e, _ := q.sorted.Head()
		return &e.Stamp
	}
	return &q.stamp
}

// Place returns the time of the last place that was taken of an input.
func (qs *Queues) Place(input int) int64 { return qs.all[input].source.Time }

// nextPlace returns a lower bound on the time of an input's next place. For a source that Build
// sorts, the caller must subtract the input's Disorder.
func (q *queue) nextPlace() int64 {
	if q.known && !q.in.Repartition && !q.lacksBehind() {
		if s := q.headStamp(); s.IsWatermark() {
			return max(s.Time, q.source.Time)
		}
	}
	return q.source.Time
}

// takePlace is called when the head of a queue is taken.
func (qs *Queues) takePlace(q *queue) {
	s := q.headStamp()
	if !s.IsWatermark() {
		return
	}
	if q.in.IsSorted {
		q.source.Time = s.Time
	} else {
		q.source.Take(q.headTurn)
	}
	for i := range qs.all {
		// Else a topic whose next record is a day later would stop the frontier behind it for a day.
		if other := &qs.all[i]; other.sorted != nil && other.len() > 0 {
			other.source.Time = s.Time
		}
	}
}

// startPlaces takes over the place and the load of a committed offset.
func (q *queue) startPlaces(m *meta.Meta, trusted int64) {
	q.source = order.Source{Time: trusted}
	if q.in.Repartition {
		q.source.Time = order.Beginning
	}
	if q.in.Load != graph.LoadsNothing {
		q.source.LoadEnd = m.LoadEnd(q.partition.Partition, q.end)
	}
	if at, ok := m.Marked().Order.Place.Get(); ok {
		q.source.Time = at
	} else if q.next < q.source.LoadEnd {
		q.source.Time = order.Beginning
	}
	if skew, ok := m.Marked().Order.Skew.Get(); ok {
		q.source.Skew = skew
	}
}

// savePlaces adds what startPlaces reads, and what frontiers go by.
func (qs *Queues) savePlaces(q *queue, m *meta.Meta) {
	if q.in.Load != graph.LoadsNothing {
		marksOf(m).LoadEnd = meta.Some(q.source.LoadEnd)
	}
	hasPlaces := q.in.IsSorted || !q.in.Repartition
	if !qs.isOneLog && q.hasTurns && q.source.Skew > order.ClockSkew { // a shorter one decides nothing
		marksOf(m).Order.Skew = meta.Some(q.source.Skew)
	}
	if !qs.isOneLog || !q.started || !hasPlaces {
		return
	}
	x := &marksOf(m).Order
	x.Place = meta.Some(q.source.Time)
	if q.source.Skew != 0 {
		x.Skew = meta.Some(q.source.Skew)
	}
	if next := q.nextPlace(); next > q.source.Time {
		x.NextPlace = meta.Some(next)
	}
	if qs.reportsLeast() {
		q.saveLeast(x)
	}
}

// reportsLeast reports whether tasks downstream must learn which records wait here, to go on with
// earlier ones.
func (qs *Queues) reportsLeast() bool {
	return qs.waits.areReported || qs.Levels() || qs.halt.Until != nil
}

// saveLeast adds the place of a sorted input's head. That is no next place: an earlier record may
// yet be fetched.
func (q *queue) saveLeast(x *meta.Order) {
	hasHead := q.in.IsSorted && q.len() > 0
	if hasHead && q.sorted.IsExact() && q.headStamp().Time > q.source.Time {
		x.Least, x.LeastEnd = meta.Some(q.headStamp().Time), meta.Some(q.position)
	}
}

// LoadUpTo sets the end of what a table loads first, for a driver that does not know it at Start.
// Call it before the first record.
func (qs *Queues) LoadUpTo(input int, end int64) {
	if q := &qs.all[input]; q.in.Load != graph.LoadsNothing {
		q.source = order.Source{Time: order.Beginning, LoadEnd: end}
		q.committed.source = q.source
	}
}

// LoadEnd returns the first offset of an input that is not loaded first.
func (qs *Queues) LoadEnd(input int) int64 { return qs.all[input].source.LoadEnd }

// EndLoad says that no record from an offset on is loaded first.
func (qs *Queues) EndLoad(input int, offset int64) {
	source := &qs.all[input].source
	source.LoadEnd = min(source.LoadEnd, offset)
}

// isLoading reports whether the head of the queue is loaded first.
func (q *queue) isLoading() bool {
	return q.next < q.source.LoadEnd && q.len() > 0 && q.recs[q.head].Offset < q.source.LoadEnd
}
