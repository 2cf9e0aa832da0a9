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
	horizon int64    // later times were of the future at the last look at the wall clock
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
	if at > t.trust.horizon {
		t.trust.horizon = span.Add(max(t.env.Wall(), 0), meta.ClockSkew)
	}
	return at > t.trust.horizon
}

// noteTaken takes the event time of an input's record into account.
func (t *Task) noteTaken(input int, at int64) {
	if at > t.trust.present[input] && !t.isFuture(at) {
		t.trust.present[input] = at
	}
}

// noteSent takes the event time of a record that the task sends into account.
func (t *Context) noteSent(topic string, at int64) {
	if at <= t.trust.sent || !slices.Contains(t.trust.topics, topic) {
		return
	}
	t.trust.sent = at
	for i := range t.queues {
		if at <= t.queues[i].partitionTime {
			return
		}
	}
	c := t.Clock(meta.SentClock)
	*c = max(*c, at)
}

// trustedTime returns the trusted time of an input's partition; -1 if there is none.
func (t *Task) trustedTime(input int) int64 {
	at := max(t.trust.started[input], t.trust.present[input])
	if t.isFuture(t.trust.sent) {
		at = max(at, t.trust.sent)
	}
	return min(at, t.queues[input].partitionTime)
}

// presentTime is trustedTime for the clocks of the task itself. For them, a time also counts once
// it has reached a clock.
func (t *Task) presentTime(input int) int64 {
	at := t.trustedTime(input)
	for _, o := range t.times {
		at = max(at, o.Received())
	}
	if firstDue(t.agenda.onStream()) != Never {
		at = Never
	}
	return min(at, t.queues[input].partitionTime)
}

// addTrust adds the trusted time of an input to the metadata of its offset, if anybody needs it.
func (t *Task) addTrust(input int, m *meta.Meta) {
	at := t.trustedTime(input)
	isNeeded := len(t.trust.topics) > 0 || t.limits.exist
	if !isNeeded || !t.env.Plan.Races() && t.env.AheadRecords == 0 || at == m.PartitionTime {
		return
	}
	if m.Clocks[meta.TrustedClock] = at; t.trust.sent > at {
		m.Clocks[meta.SentClock] = max(m.Clocks[meta.SentClock], t.trust.sent)
	}
}

// IsMisled reports whether an input has records of the present, while a record of the future has
// moved a clock by which they are judged: in this task, or downstream.
func (t *Task) IsMisled(input int) bool {
	if t.trust.present[input] < 0 || !t.isFuture(t.queues[input].partitionTime) {
		return false
	}
	usesStreamTime := firstDue(t.agenda.onStream()) != Never || t.limits.exist && len(t.times) > 0
	return usesStreamTime || t.env.AheadRecords > 0 && t.isFuture(t.trustedTime(input)) ||
		slices.ContainsFunc(t.times, func(o *OperatorTime) bool { return t.isFuture(o.Received()) })
}
