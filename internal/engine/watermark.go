package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// A repartition topic brings together the records of many source partitions. The tasks that write
// the topic read these partitions at different speeds. So the largest event time that a task has
// received says nothing about the slow partitions. A watermark does: it is the earliest event time
// that the tasks before the topic may still send.
//
// Example: a task has received a record of 12:40 from source partition 0, and one of 9:05 from
// source partition 1. The watermark is 9:05, and so is the stream time of all operators. Windows
// that end by 9:05 are closed. A record of 9:06 from partition 1 is in time.
//
// When the watermark moves, the clocks of the task follow in steps, each to the next time at which
// something is due. A commit can come between two steps. This is necessary because the results of
// many hours of windows fit neither into memory nor into one transaction.

// Watermark is an event time before which no more records come, once the task has read its inputs
// up to Ends.
type Watermark struct {
	At   int64   // ms
	Ends []int64 // offsets by index of the input; 0 for inputs that do not matter
	// Idle is set if no record was on its way to the repartition topics. The task's other inputs
	// then move the clocks, too.
	Idle bool
}

// maxWatermarks is how many watermarks a task keeps while it has not read up to their Ends. If
// there are more, every second one is left out. The clocks then only move later.
const maxWatermarks = 256

// timerSteps limits the number of steps to a watermark when only timers and expiring entries are
// due. Each step is then at least 1/timerSteps of the way.
const timerSteps = 16

// watermarks are the watermarks of a task, and how far its clocks have followed them.
type watermarks struct {
	limit int64       // no clock passes this time; the largest time if the task needs no watermarks
	goal  int64       // the latest watermark that holds; limit moves up to it in steps
	next  []Watermark // watermarks that hold once the task has read further, ascending
}

// OperatorTime is the stream time of one operator. This is the largest event time of the records
// that have reached the operator, or the task's watermark if that is earlier. It is committed with
// the offsets, so it survives restarts and moves.
type OperatorTime struct {
	name string
	now  *int64
	// received is the largest event time of the operator's records. It is the same variable as now
	// if the task needs no watermarks.
	received *int64
	// limit is the task's watermark; nil if the task needs none.
	limit *int64
	// doneUpTo is the stream time up to which everything that was due has been done. The operator's
	// store expires entries by this time, because the operator still needs them for results that
	// are due later.
	doneUpTo int64
}

// Time returns the stream time of the operator that writes a store. suffix is one of
// meta.ClockSuffixes.
func (t *Context) Time(store, suffix string) *OperatorTime {
	o := &OperatorTime{name: store + suffix, now: t.Clock(store + suffix)}
	if o.received = o.now; t.env.Watermarks {
		o.received, o.limit = t.Clock(store+meta.ReceivedSuffix), &t.watermarks.limit
		*o.received = max(*o.received, *o.now)
	}
	o.doneUpTo = *o.now
	t.times = append(t.times, o)
	if slot, ok := t.byName[store]; ok {
		t.writers[slot] = o
	}
	return o
}

// Now returns the stream time in ms; -1 before the first record.
func (o *OperatorTime) Now() int64 { return *o.now }

// Received returns the largest event time of the operator's records, in ms; -1 before the first
// record.
func (o *OperatorTime) Received() int64 { return *o.received }

// Observe takes the event time of a record into account, and reports whether the operator's stream
// time has moved.
func (o *OperatorTime) Observe(at int64) bool {
	if at <= *o.now {
		return false
	}
	if o.limit != nil {
		*o.received = max(*o.received, at)
		return o.follow()
	}
	o.doneUpTo, *o.now = *o.now, at
	return true
}

// follow moves the stream time up to the largest event time received, or to the watermark if that
// is earlier. It reports whether the stream time has moved.
func (o *OperatorTime) follow() bool {
	at := min(*o.received, *o.limit)
	if at <= *o.now {
		return false
	}
	o.doneUpTo, *o.now = *o.now, at
	return true
}

// skip moves the stream time on without a record, because the wall clock has moved on by as much.
func (o *OperatorTime) skip(by int64) {
	o.doneUpTo, *o.now = *o.now, span.Add(*o.now, by)
	*o.received = max(*o.received, *o.now)
}

// AddWatermark gives the task a new watermark, and reports whether it is later than all before.
// Watermarks must come in the order in which they were requested.
func (t *Task) AddWatermark(w Watermark) bool {
	m := &t.watermarks
	for i := range t.queues {
		if w.Idle && !t.Sub.Inputs[i].HasUpstream() {
			w.At = max(w.At, t.queues[i].partitionTime)
		}
	}
	if t.halt.Rests || w.At <= m.goal || len(m.next) > 0 && w.At <= m.next[len(m.next)-1].At {
		return false
	}
	if m.next = append(m.next, w); len(m.next) > maxWatermarks {
		i := 0
		m.next = slices.DeleteFunc(m.next, func(Watermark) bool { i++; return i%2 == 1 && i < maxWatermarks })
	}
	return true
}

// reached reports whether the task has read its inputs up to the Ends of a watermark.
func (t *Task) reached(w *Watermark) bool {
	for i := range t.queues {
		if t.queues[i].next < w.Ends[i] {
			return false
		}
	}
	return true
}

// advance moves the clocks one step towards the watermark, and does what is due then. It returns
// false if the clocks have already reached the watermark.
func (t *Task) advance() bool {
	m := &t.watermarks
	for len(m.next) > 0 && t.reached(&m.next[0]) {
		m.goal = max(m.goal, m.next[0].At)
		m.next = m.next[1:]
	}
	if m.limit >= m.goal {
		return false
	}
	t.context().SetWeight(1)
	operators, timers := t.dueAfter(m.limit)
	switch {
	case m.limit < 0:
		timers = Never // there is no stream time yet from which to count steps
	case timers != Never:
		// A timer makes up for all missed times with one call. After a record with a wrong event
		// time, there may be years of them. So the clocks get there in few steps.
		timers = max(timers, m.limit+(min(m.goal, t.newest)-m.limit)/timerSteps)
	}
	m.limit = min(operators, timers, m.goal)
	t.beginStep(t.streamTime)
	t.followLimit()
	return true
}

// followLimit moves the clocks up to the limit, and does what is due then.
func (t *Task) followLimit() {
	for _, p := range t.agenda.of(HeldResults) {
		if p.Time.follow() && p.Run != nil {
			t.setTimerRec(p.Time.Now())
			if p.run(); t.steps.isUnfinished {
				return
			}
		}
	}
	if at := min(t.newest, t.watermarks.limit); at > t.streamTime {
		t.streamTime, t.hasUncommitted = at, true
	}
	if t.streamTime > t.steps.done {
		t.runStreamItems()
	}
	t.settle()
}

// settle lets stores expire entries up to the present stream times: everything that was due by then
// has been done.
func (t *Task) settle() {
	if !t.expiresByOperator() {
		return
	}
	for _, o := range t.times {
		o.doneUpTo = *o.now
	}
}

// dueAfter returns the first time after at when an operator has something to do, and the first when
// a timer is due or entries expire. Times later than all received records do not count. Never
// means that there is no such time.
func (t *Task) dueAfter(at int64) (operators, timers int64) {
	operators, timers = Never, Never
	for _, x := range t.agenda.items {
		switch {
		case x.Time == nil || x.Time.Received() < 0:
		case x.kind >= Expiry:
			timers = min(timers, x.Due())
		default:
			if due := x.Due(); due > at && due <= x.Time.Received() {
				operators = min(operators, due)
			}
		}
	}
	if timers <= at || timers > t.newest {
		timers = Never
	}
	return operators, timers
}

// NeedsWatermark reports whether a later watermark would move the task's clocks. waits reports
// whether something is due at that later time, for instance the result of a window.
func (t *Task) NeedsWatermark() (needs, waits bool, err error) {
	m := &t.watermarks
	if !t.env.Watermarks || t.failed != nil || t.newest <= m.goal || t.halt.Rests {
		return false, false, t.failed
	}
	known := m.goal
	if n := len(m.next); n > 0 {
		known = m.next[n-1].At
	}
	defer t.recoverError("process", &err)
	t.pin()
	operators, timers := t.dueAfter(known)
	return true, min(operators, timers) != Never, nil
}

// HeldBack returns how far stream time is behind the largest event time that the task has read, in
// ms. Only a watermark can hold it back.
func (t *Task) HeldBack() int64 { return t.newest - t.streamTime }

func (t *Task) hasWatermarkToFollow() bool {
	m := &t.watermarks
	return t.env.Watermarks && m.limit < m.goal || len(m.next) > 0 && t.reached(&m.next[0])
}

// expiresByOperator reports whether stores expire entries by the stream time of their operators.
// Otherwise this time is the largest one written, which the store knows.
//
// A watermark can hold the operators back. And at-least-once, a task may die after it has written
// its changes and before it has committed. Then its store has later times than the next task, which
// processes the records again.
func (t *Task) expiresByOperator() bool { return t.env.Watermarks || t.env.KeepsAborted }

// expireByStreamTime makes each store expire entries by the stream time of the operator that writes
// the store.
func (t *Task) expireByStreamTime() {
	if !t.expiresByOperator() {
		return
	}
	for slot, keep := range t.keeps {
		if o := t.writers[slot]; o != nil {
			o.doneUpTo = *o.now
			keep.Clock = &o.doneUpTo
		} else {
			keep.Clock = &t.streamTime
		}
	}
}

// expireByCommittedTime makes stores expire entries by the committed stream times while they are
// restored.
func (t *Task) expireByCommittedTime() {
	if !t.expiresByOperator() {
		return
	}
	for slot := range t.keeps {
		t.expireByCommit(slot)
	}
}

func (t *Task) expireByCommit(slot int) {
	at, known, o := int64(-1), false, t.writers[slot]
	take := func(m *meta.Meta) {
		if o == nil {
			at, known = max(at, m.StreamTime()), true
		} else if p, index := t.owner(o.name); p != nil {
			if previous := m.Part(p.Name); previous != nil {
				at, known = max(at, previous.Clocks[index]), true
			}
		}
	}
	for i := range t.env.Committed {
		if c := &t.env.Committed[i]; c.Known && !c.Meta.Foreign {
			take(&c.Meta)
		}
	}
	if o != nil {
		take(&t.env.Former)
	}
	if !known {
		at = t.committedWatermark() // without one, entries expire by the largest time written
	}
	t.keeps[slot].Clock, t.keeps[slot].Committed = &at, at
}
