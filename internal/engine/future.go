package engine

import "slices"

// The time of a partition never goes back. So one record of next year would end the watermark for a
// year, even if a filter drops the record. For this reason, watermarks go by the trusted time of a
// partition: an event time of the future counts only once a record has been sent on with it.
//
// Times that are sent on do count. Results must not depend on the wall clock, unless the user has
// set MaxAhead.

// clockSkew is by how many ms an event time may be past the wall clock without being of the future.
const clockSkew = 60_000

// trustedClock is the name of the trusted time in the metadata of an offset. It is written only
// while it is earlier than the partition time. A version that does not know the name commits its
// last value again. That only holds watermarks back, and only while the partition time is of the
// future.
const trustedClock = ":trusted"

// trust has what the trusted times of a task's inputs are made of, in ms.
type trust struct {
	horizon int64    // later times were of the future at the last look at the wall clock
	started []int64  // by input: the trusted time of the offset at which the task was opened
	present []int64  // by input: the largest time taken since that was not of the future; else -1
	sent    int64    // the largest time sent to topics
	topics  []string // the outputs whose readers go by this task's event time
}

func newTrust(sub *Sub, app string) trust {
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
		t.trust.horizon = saturate(max(t.env.Wall(), 0), clockSkew)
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
func (t *Task) noteSent(topic string, at int64) {
	if at <= t.trust.sent || !slices.Contains(t.trust.topics, topic) {
		return
	}
	t.trust.sent = at
	for i := range t.queues {
		if at <= t.queues[i].partitionTime { // not t.newest, which CloseIdle and timers move too
			return
		}
	}
	c := t.Clock(sentClock)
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

// addTrust adds the trusted time of an input to the metadata of its offset, if anybody needs it.
func (t *Task) addTrust(input int, m *Meta) {
	at := t.trustedTime(input)
	if t.env.AheadRecords == 0 || at == m.PartitionTime {
		return
	}
	if m.Clocks == nil {
		m.Clocks = make(map[string]int64)
	}
	if m.Clocks[trustedClock] = at; t.trust.sent > at {
		m.Clocks[sentClock] = max(m.Clocks[sentClock], t.trust.sent)
	}
}

// Trusted returns PartitionTime and LatestSent as watermarks take them at a time of the wall clock.
// maxAhead is Env.MaxAhead. A time that it refuses is from before it was set, and counts as -1.
func (m *Meta) Trusted(wall, maxAhead int64) (partition, sent int64) {
	wall = max(wall, 0)
	accepted := func(at int64) int64 {
		if maxAhead > 0 && at > saturate(saturate(wall, clockSkew), maxAhead) {
			return -1
		}
		return at
	}
	partition = m.PartitionTime
	if at, ok := m.Clocks[trustedClock]; ok && partition > saturate(wall, clockSkew) {
		partition = min(partition, at)
	}
	trusted := Meta{PartitionTime: accepted(partition), Clocks: m.Clocks}
	return trusted.PartitionTime, max(trusted.PartitionTime, accepted(trusted.LatestSent()))
}

// IsMisled reports whether an input has records of the present, while a record of the future has
// moved a clock by which they are judged: in this task, or downstream.
func (t *Task) IsMisled(input int) bool {
	if t.trust.present[input] < 0 || !t.isFuture(t.queues[input].partitionTime) {
		return false
	}
	usesStreamTime := len(t.expiry) > 0 || min(t.due, t.scheduled(StreamClock)) != noTimer ||
		t.env.Watermarks && len(t.times) > 0
	return usesStreamTime || t.env.AheadRecords > 0 && t.isFuture(t.trustedTime(input)) ||
		slices.ContainsFunc(t.times, func(o *OperatorTime) bool { return t.isFuture(o.Received()) })
}
