package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// The time of a partition never goes back. So one record of next year would end the watermark for a
// year, even if a filter drops the record. For this reason, watermarks go by the trusted time of a
// partition: an event time of the future counts only once a record has been sent on with it.
//
// Times that are sent on do count. Results must not depend on the wall clock, unless the user has
// set MaxAhead.

// trust has what the trusted times of a task's inputs are made of, in ms.
type trust struct {
	wall    int64    // the last reading of the wall clock
	started []int64  // by input: the trusted time of the offset at which the task was opened
	present []int64  // by input: the largest time taken since that was not of the future; else -1
	sent    int64    // the largest time sent to topics
	topics  []string // the outputs whose readers go by this task's event time
}

func newTrust(sub *graph.Sub, app string) trust {
	none := slices.Repeat([]int64{-1}, len(sub.Inputs))
	x := trust{started: none, present: slices.Clone(none), sent: -1}
	for _, out := range sub.Outputs {
		if out.Repartition || out.Linked {
			x.topics = append(x.topics, out.Full(app))
		}
	}
	return x
}

func (x trust) clone() trust {
	x.present = slices.Clone(x.present)
	return x
}

// isFuture reports whether an event time is of the future.
func (t *Task) isFuture(at int64) bool {
	at = span.Sub(at, meta.ClockSkew)
	return at > t.wallPast(at)
}

// wallPast returns the wall clock, or its last reading if that has reached a time already. So
// records seldom cost a look at the clock.
func (t *Task) wallPast(at int64) int64 {
	if at > t.trust.wall {
		t.trust.wall = max(t.env.Wall(), 0)
	}
	return t.trust.wall
}

// noteTaken takes the event time of an input's record into account.
func (t *Task) noteTaken(input int, at int64, hasOtherClock bool) {
	t.noteLag(input, at)
	q := &t.sources[input]
	if hasOtherClock {
		q.otherTime = max(q.otherTime, at)
		return
	}
	if at > t.trust.present[input] && !t.isFuture(at) {
		t.trust.present[input] = at
	}
	newest := t.queues.PartitionTime(input)
	if at <= t.trust.present[input] { // a record of next year does not make those of today old
		newest = min(newest, max(t.trust.present[input], t.trust.started[input]))
	}
	if newest-at <= q.advances.oldAfter {
		q.advances.noteAdvance(t.env.Wall, t.queues, input)
		t.queues.NoteAdvance(input)
	}
}

// noteSent takes the event time of a record that the task sends into account.
func (t *Context) noteSent(topic string, at int64) {
	t.lags.noteSent(topic, at)
	if at <= t.trust.sent || !slices.Contains(t.trust.topics, topic) {
		return
	}
	t.trust.sent = at
	for i := range t.sources {
		if at <= t.queues.PartitionTime(i) {
			return
		}
	}
	c := t.carried.Clock(meta.SentClock())
	*c = max(*c, at)
}

// trustedTime returns the trusted time of an input's partition; -1 if there is none.
func (t *Task) trustedTime(input int) int64 {
	at := max(t.trust.started[input], t.trust.present[input])
	if t.isFuture(t.trust.sent) {
		at = max(at, t.trust.sent)
	}
	return min(at, t.queues.PartitionTime(input))
}

// presentTime is trustedTime for a clock of the task itself, for which a time also counts once it
// has taken it.
func (t *Task) presentTime(g *gate, input int) int64 {
	return min(max(t.trustedTime(input), g.taken()), t.queues.PartitionTime(input))
}

// taken returns the largest event time that has reached the gate's clock, or an operator upstream
// or downstream of it in the task. Timers and TTLs count only for themselves, since no filter
// protects them.
func (g *gate) taken() int64 {
	at := int64(-1)
	if g.time != nil {
		at = g.time.Received()
	}
	for _, o := range g.connected {
		at = max(at, o.Received())
	}
	return at
}

// connectClocks sets gate.connected, when the operators are sorted.
func (t *Task) connectClocks() {
	for _, g := range t.limits.gates {
		g.connected = nil
		if g.time == nil {
			g.connected = t.times
		}
	}
	for _, x := range t.agenda.of(HeldResults) {
		for _, before := range x.upstream {
			x.Time.gate.connected = append(x.Time.gate.connected, before.Time)
			before.Time.gate.connected = append(before.Time.gate.connected, x.Time)
		}
	}
}

// distrusts reports whether a time is of the future, and Env.MaxAhead has not allowed it. Drivers
// without brokers have no real wall clock.
func (t *Task) distrusts(at int64) bool {
	return t.env.HasOldEnds && t.env.MaxAhead <= 0 && t.isFuture(at)
}

// pastOf returns how far a nudge may take a clock whose sources are at a time, or Never. If a
// record of next year has gone to another task, the sources say nothing about the next records of
// this one. The wall clock then stands in for them.
func (t *Task) pastOf(g *gate, sources int64) int64 {
	if !t.distrusts(sources) || t.isFuture(g.taken()) {
		return Never
	}
	return t.env.Wall() - meta.ClockSkew
}

// addTrust adds the trusted time of an input to the metadata of its offset, if anybody needs it.
func (t *Task) addTrust(input int, m *meta.Meta) {
	at := t.trustedTime(input)
	isNeeded := len(t.trust.topics) > 0 || t.limits.exist || t.env.Plan.IsOneLog()
	if !isNeeded || !t.env.Plan.Races() && t.env.AheadRecords == 0 || at == m.PartitionTime {
		return
	}
	m.Times.Trusted = meta.Some(at)
	if t.trust.sent > at {
		m.SetClock(meta.SentClock(), max(m.Clocks[meta.SentClock()], t.trust.sent))
	}
}

// IsMisled reports whether an input has records of the present, while a record of the future has
// moved a clock by which they are judged: in this task, or downstream.
func (t *Task) IsMisled(input int) bool {
	if t.trust.present[input] < 0 || !t.isFuture(t.queues.PartitionTime(input)) {
		return false
	}
	usesStreamTime := firstDue(t.agenda.onStream()) != Never || t.limits.exist && len(t.times) > 0
	return usesStreamTime || t.env.AheadRecords > 0 && t.isFuture(t.trustedTime(input)) ||
		slices.ContainsFunc(t.times, func(o *OperatorTime) bool { return t.isFuture(o.Received()) })
}
