package clocks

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

// sources answers which time of an input can be trusted.
type sources struct {
	*host
	inputs    []sourceTimes
	trust     trust
	committed trust // at the last commit
}

// sourceTimes is what a task knows of the times of one input.
type sourceTimes struct {
	isOrdered bool // see progress.Plan.IsOrdered
	advances  advances
	otherTime int64 // the largest time taken with input.EventTime.HasOtherClock; else -1
}

func (src *sources) open(h *host) {
	*src = sources{host: h, trust: newTrust(h.sub, h.env.App)}
	for _, in := range src.sub.Inputs {
		src.inputs = append(src.inputs,
			sourceTimes{isOrdered: src.env.Plan.IsOrdered(in), advances: src.newAdvances(in), otherTime: -1})
	}
}

// startTrust takes the metadata of an input's committed offset, and returns its trusted time.
func (src *sources) startTrust(input int, m *meta.Meta) int64 {
	src.trust.started[input], _ = m.Trusted(src.env.Wall(), src.env.MaxAhead)
	return src.trust.started[input]
}

func (src *sources) commitTrust()   { src.committed = src.trust.clone() }
func (src *sources) rollbackTrust() { src.trust = src.committed.clone() }

// trust has what the trusted times of a task's inputs are made of, in ms.
type trust struct {
	wall    int64    // the last reading of the wall clock
	started []int64  // by input: the trusted time of the offset at which the task was opened
	present []int64  // by input: the largest time taken since that was not of the future; else -1
	sent    int64    // the largest time sent to topics
	topics  []string // the outputs whose readers go by this task's event time

	estimate []int64 // by input: the latest place of a tombstone that may move clocks; else -1
	imported []int64 // by input: see noteTombstone; Never before the first tombstone
}

func newTrust(sub *graph.Sub, app string) trust {
	none := slices.Repeat([]int64{-1}, len(sub.Inputs))
	x := trust{started: none, present: slices.Clone(none), estimate: slices.Clone(none), sent: -1,
		imported: slices.Repeat([]int64{Never}, len(sub.Inputs))}
	for _, out := range sub.Outputs {
		if out.Repartition || out.Linked {
			x.topics = append(x.topics, out.Full(app))
		}
	}
	return x
}

func (x trust) clone() trust {
	x.present, x.estimate, x.imported = slices.Clone(x.present), slices.Clone(x.estimate), slices.Clone(x.imported)
	return x
}

// isFuture reports whether an event time is of the future.
func (src *sources) isFuture(at int64) bool {
	at = span.Sub(at, meta.ClockSkew)
	return at > src.wallPast(at)
}

// wallPast returns the wall clock, or its last reading if that has reached a time already. So
// records seldom cost a look at the clock.
func (src *sources) wallPast(at int64) int64 {
	if at > src.trust.wall {
		src.trust.wall = max(src.env.Wall(), 0)
	}
	return src.trust.wall
}

// noteTaken takes the event time of an input's record into account.
func (src *sources) noteTaken(input int, at int64, hasOtherClock bool) {
	q := &src.inputs[input]
	if hasOtherClock {
		// A tombstone under TimedBy has only its Kafka timestamp. Nudges by that time would make
		// records late (TestTombstoneDoesNotMoveTheTimeOfATopicWithTimedBy).
		src.noteTombstone(input, at)
		return
	}
	if at > src.trust.present[input] && !src.isFuture(at) {
		src.trust.present[input] = at
	}
	newest := src.queues.PartitionTime(input)
	if at <= src.trust.present[input] { // a record of next year does not make those of today old
		newest = min(newest, max(src.trust.present[input], src.trust.started[input]))
	}
	// If old records restarted the idle time, one wrong device could stop all time-outs
	// (TestOnlyRecordsThatAreNotOldRestartTheIdleTime).
	if newest-at <= q.advances.oldAfter {
		q.advances.noteAdvance(src.env.Wall, src.queues, input)
		src.queues.NoteAdvance(input)
	}
}

// noteSent takes the event time of a record that the task sends into account.
func (src *sources) noteSent(topic string, at int64) {
	if at <= src.trust.sent || !slices.Contains(src.trust.topics, topic) {
		return
	}
	src.trust.sent = at
	for i := range src.sub.Inputs {
		if at <= src.queues.PartitionTime(i) {
			return
		}
	}
	c := src.carried.Clock(meta.SentClock())
	*c = max(*c, at)
}

// trustedTime returns the trusted time of an input's partition; -1 if there is none.
func (src *sources) trustedTime(input int) int64 {
	at := max(src.trust.started[input], src.trust.present[input])
	if src.isFuture(src.trust.sent) {
		at = max(at, src.trust.sent)
	}
	return min(at, src.queues.PartitionTime(input))
}

// distrusts reports whether a time is of the future, and Config.MaxAhead has not allowed it.
// Drivers without brokers have no real wall clock.
func (src *sources) distrusts(at int64) bool {
	return src.env.HasOldEnds && src.env.MaxAhead <= 0 && src.isFuture(at)
}

// addTrust adds the trusted time of an input to the metadata of its offset, if anybody needs it.
func (src *sources) addTrust(input int, m *meta.Meta) {
	at := src.trustedTime(input)
	// With limits, the next owner needs it even if no other task does. It would nudge by a filtered
	// record of the future (TestFilteredRecordOfTheFutureCausesNoNudgeAfterARestart).
	isNeeded := len(src.trust.topics) > 0 || src.hasPlannedLimits || src.env.Plan.IsOneLog()
	if !isNeeded {
		return
	}
	mayRunAhead := src.env.Plan.Races() || src.env.AheadRecords != 0
	if !mayRunAhead || at == m.PartitionTime {
		return
	}
	m.Times.Trusted = meta.Some(at)
	if src.trust.sent > at {
		m.SetClock(meta.SentClock(), max(m.Clocks[meta.SentClock()], src.trust.sent))
	}
}
