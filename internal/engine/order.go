package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/order"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// This file gives the results of an Ordered topology their places: rule 2 of package order.
// orderclocks.go has rule 4, and package input the others.

// ordering is the state of a task of an Ordered topology.
type ordering struct {
	// setsBack is 1 once user code here or upstream has given a record an earlier time.
	setsBack     *int64
	disorderedAt *int64 // see meta.Order.Disorder

	topics  []string // the sorted topics that the task writes
	stamper order.Stamper
	headers []Header
	header  []byte

	announcing
	frontierWait
}

func (t *Task) openOrder() {
	plan := t.env.Plan
	if !plan.IsOneLog() {
		return
	}
	o := &ordering{topics: plan.SortedTopics(t.Sub, t.env.App)}
	o.setsBack = t.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.Order.SetsBack })
	o.disorderedAt = t.carried.MarkIn(func(x *meta.Marks) *meta.Number { return &x.Order.Disorder })
	t.order = o
}

// reset is called whenever the operators are built. o may be nil.
func (o *ordering) reset() {
	if o != nil {
		o.announcing = announcing{}
		o.stamper.Begin(order.Unordered())
	}
}

// beginPlace is called when the head of an input is taken.
func (t *Task) beginPlace(input int) {
	t.order.stamper.Begin(t.queues.ChosenStamp(input))
	for _, x := range t.agenda.span(Expiry, PeriodicTimers) {
		x.runs = 0
	}
}

// NoteTime is called before user code gives the present record a time.
func (t *Context) NoteTime(at int64) {
	if t.order != nil && at < t.current.Rec().Time {
		*t.order.setsBack = 1
	}
}

// NoteMappedTime is NoteTime for a node that maps whole records. from is the time that the record
// had at that node.
func (t *Context) NoteMappedTime(n *graph.Node, from, to int64) {
	t.NoteTime(to)
	if from != to && t.env.Retimed != nil {
		t.env.Retimed(n)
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
	case t.current.Rec().Input >= 0:
		s = o.stamper.OfRecord()
	case t.task().isFuture(span.Sub(reached, t.env.Leeway)): // see order.Source.Next
		s = o.stamper.OfClock(at, order.Beginning)
	default:
		s = o.stamper.OfClock(at, reached)
	}
	s.Writer = t.Partition
	if *o.setsBack > 0 {
		s.Flags |= order.SetBack
	}
	o.header = s.Append(o.header[:0])
	o.headers = append(append(o.headers[:0], headers...), Header{Key: order.Header, Value: o.header})
	return o.headers
}
