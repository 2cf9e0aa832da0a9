package engine

import (
	"math"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// This file gives the records of an Ordered topology their places: rules 1 and 2 of package order.
// orderwait.go has rule 3, orderclocks.go rule 4, and orderinput.go rules 5 and 6.

// ordering is the state of a task of an Ordered topology.
type ordering struct {
	sources []uint64 // by input: order.Place.Source
	latest  int64    // the time of the latest place that was taken
	// setsBack is 1 once user code here or upstream has given a record an earlier time.
	setsBack *int64

	topics  []string // the sorted topics that the task writes
	stamper order.Stamper
	headers []Header
	header  []byte

	frontiers
	announcing
	disorder
}

func (t *Task) openOrder() {
	plan := t.env.Plan
	if !plan.IsOneLog() {
		return
	}
	o := &ordering{topics: plan.SortedTopics(t.Sub, t.env.App)}
	o.setsBack = t.markIn(func(x *meta.Marks) *meta.Number { return &x.Order.SetsBack })
	for _, in := range t.Sub.Inputs {
		source := uint64(in.Rank) << 32
		if in.IsMatch() {
			source |= uint64(meta.NameHash(in.Name))
		}
		o.sources, o.writers = append(o.sources, source), append(o.writers, plan.Writers(in))
		o.awaitsFrontier = o.awaitsFrontier || in.IsSorted && !t.env.IsReplay
	}
	o.behind = make([]int64, len(t.Sub.Inputs))
	o.disorderedAt = t.markIn(func(x *meta.Marks) *meta.Number { return &x.Order.Disorder })
	o.mostBehind = make([]int64, len(t.Sub.Inputs))
	o.touchesSorted, o.commonPlace = plan.TouchesSorted(t.Sub), order.Beginning
	if !t.env.IsReplay {
		t.env.MaxIdle = max(t.env.MaxIdle, 0) // without waiting for fetches there is no order
	}
	t.order = o
}

// reset is called whenever the operators are built. o may be nil.
func (o *ordering) reset() {
	if o != nil {
		o.latest, o.announcing = order.Beginning, announcing{}
		o.stamper.Begin(order.Unordered())
		o.forgetSurveys()
	}
}

// isSorted reports whether the head of an input is decoded only in its turn. If it were dropped
// earlier, the cursor would pass records that are still in flight. It equals graph.Input.IsSorted.
// An input that was sorted before a deploy still has placing.sorted, but is decoded as any other.
func (t *Task) isSorted(input int) bool { return t.order != nil && t.Sub.Inputs[input].IsSorted }

// hasHead reports whether an input has a record whose turn can be decided.
func (t *Task) hasHead(input int) bool {
	q := &t.queues[input]
	return q.known || q.len() > 0 && t.isSorted(input)
}

// stampOf returns the stamp of an input's head. It is valid until the head changes.
func (t *Task) stampOf(input int) *order.Stamp {
	q := &t.queues[input]
	if t.Sub.Inputs[input].IsSorted {
		e, _ := q.sorted.Head()
		return &e.Stamp
	}
	return &q.stamp
}

// newStamp returns the stamp for the next record of an input that is not sorted, once decoded.
func (t *Task) newStamp(input int, offset, at int64) order.Stamp {
	q := &t.queues[input]
	if t.Sub.Inputs[input].Repartition {
		return order.Unordered()
	}
	var flags order.Flags
	if q.hasOtherClock {
		at, flags = max(at-q.source.Skew, 0), order.OtherClock
	}
	// One record of next year would put its partition last for a year, and take all clocks there.
	if at > q.source.Time && t.isFuture(span.Sub(at, t.env.Leeway)) {
		at = 0
	}
	return order.Stamp{Flags: flags, Place: order.Place{Time: q.source.TimeOf(offset, at), Source: t.order.sources[input],
		Partition: t.Partition, Offset: offset}}
}

// nextPlace returns a time that the next place of an input has at least.
func (t *Task) nextPlace(input int) int64 {
	q := &t.queues[input]
	if q.known && !t.Sub.Inputs[input].Repartition {
		if s := t.stampOf(input); s.IsWatermark() {
			return s.Time
		}
	}
	return q.source.Time
}

// turnOf returns the place by which an input's head is compared with those of other inputs. A
// record without a place goes by its time, as without Ordered. It would overtake all unread rows.
func (t *Task) turnOf(input int) order.Place {
	p, in := t.stampOf(input).Place, t.Sub.Inputs[input]
	// A deploy that adds or removes an input shifts the ranks, but records in flight keep theirs.
	// Results of clocks have neither a path nor a rank.
	if in.IsSorted && p.Path != 0 {
		p.Source = in.UpstreamRanks.Clamp(p.Source)
	}
	if p.Time > order.Beginning || !in.Repartition {
		return p
	}
	q := &t.queues[input]
	p = order.Place{Time: q.recs[q.head].Time}
	if !in.HasRows {
		p.Source = math.MaxUint64
	}
	return p
}

// isBefore reports whether the head of one input goes before that of an input declared earlier.
func (t *Task) isBefore(input, other int) bool {
	a, b := &t.queues[input], &t.queues[other]
	switch {
	case t.order != nil:
		// The times nearly always decide, which saves copying both places.
		if x, y := t.stampOf(input).Time, t.stampOf(other).Time; x != y && min(x, y) > order.Beginning {
			return x < y
		}
		first, second := t.turnOf(input), t.turnOf(other)
		return first.Compare(&second) < 0
	case a.isLoading() != b.isLoading():
		return a.isLoading()
	case a.time != b.time:
		return a.time < b.time
	}
	return t.Sub.Inputs[input].HasRows && !t.Sub.Inputs[other].HasRows
}

// notePlace is called when the head of an input is taken.
func (t *Task) notePlace(input int) {
	o, s := t.order, t.stampOf(input)
	o.stamper.Begin(*s)
	t.noteDisorder(input, s)
	for _, x := range t.agenda.span(Expiry, PeriodicTimers) {
		x.runs = 0
	}
	if !s.IsWatermark() {
		return
	}
	o.latest = max(o.latest, s.Time)
	q := &t.queues[input]
	q.source.Time, q.source.Skew = s.Time, q.recs[q.head].Time-q.time
	for i := range t.queues {
		// Else a topic whose next record is a day later would stop the frontier behind it for a day.
		if q := &t.queues[i]; q.sorted != nil && q.len() > 0 {
			q.source.Time = s.Time
		}
	}
}

// NoteTime is called before user code gives the present record a time.
func (t *Context) NoteTime(at int64) {
	if t.order != nil && at < t.rec.Time {
		*t.order.setsBack = 1
	}
}

// stamped returns the headers for a record to a topic, with the stamp if that is sorted. They are
// valid until the next call.
func (t *Context) stamped(topic string, at int64, headers []Header) []Header {
	o := t.order
	if !slices.Contains(o.topics, topic) {
		return headers
	}
	var s order.Stamp
	switch reached := max(t.streamTime, *t.nudged); {
	case t.rec.Input >= 0:
		s = o.stamper.OfRecord()
	case t.task().isFuture(span.Sub(reached, t.env.Leeway)): // see newStamp
		s = o.stamper.OfClock(at, order.Beginning)
	default:
		s = o.stamper.OfClock(at, reached)
	}
	s.Writer = t.Partition
	if *o.setsBack > 0 {
		s.Flags |= order.SetBack
	}
	o.header = s.Append(o.header[:0])
	o.headers = append(append(o.headers[:0], headers...), Header{order.Header, o.header})
	return o.headers
}
