package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Only records move stream time. When a task has read all of its inputs and no more records come,
// everything that is due at a later stream time waits. With Env.CloseIdle, the wall clock then
// moves the stream times of the task and of its operators. Each goes on from its last value, by the
// time that has passed since the task became idle.
//
// Example: the last record came at stream time 12:03, and a window ends at 12:05. Two minutes after
// the task became idle, its stream time moves to 12:05 and the window closes.
//
// Stream time moves only when something is due. If a task holds nothing back, its stream time
// stands still. The new stream times are part of the next commit, as after a record.

// idle is a period without records.
type idle struct {
	// since is when all inputs had been read to their ends, on the clock of IdleDue; -1 if they
	// have not.
	since  int64
	passed int64 // how many ms since then have already moved stream time
}

// idleStep is the shortest time, in ms, between two moves of stream time by the wall clock. If
// CloseIdle is shorter, it replaces idleStep. Before each move the brokers are asked where the
// inputs end, and after it comes a commit.
const idleStep = 1000

// isBlocked reports whether an operator upstream holds something back. What that operator sends
// later has old event times. These records would be late if this operator's stream time went on
// before they come.
func (t *Task) isBlocked(x *Item) bool {
	return slices.ContainsFunc(x.upstream, func(up *Item) bool { return t.pendingAt(up) != Never })
}

// AtEnd records that an input ends at an offset. The caller has just asked the broker. The end
// known from the last fetch may be too old.
func (t *Task) AtEnd(input int, end int64) {
	q := &t.queues[input]
	q.end = max(q.end, end)
}

// caughtUp reports whether the task has processed all records up to the known ends of its inputs.
func (t *Task) caughtUp() bool {
	for i := range t.queues {
		if q := &t.queues[i]; q.len() > 0 || q.started && q.position < q.end {
			return false
		}
	}
	return true
}

// IdleDue returns when to call CloseIdle if no record comes before; the largest time if never. now
// is the time of a monotonic clock, in ms. After an error, the task must be rolled back or closed.
//
// Call IdleDue whenever the task has nothing to do. The task becomes idle with the first call that
// finds all of its inputs read to their ends.
func (t *Task) IdleDue(now int64) (due int64, err error) {
	if t.env.CloseIdle <= 0 || t.failed != nil || t.commitFirst {
		return Never, t.failed
	}
	defer t.recoverError("process", &err)
	t.pin()
	return t.idleDue(now), nil
}

func (t *Task) idleDue(now int64) int64 {
	if t.steps.isUnfinished || t.halt.Rests {
		return Never
	}
	if t.streamTime < 0 || t.streamTime < t.newest || !t.caughtUp() || t.hasCalls() {
		t.idle.since = -1
		return Never
	}
	if t.idle.since < 0 {
		t.idle = idle{since: now}
		for _, x := range t.agenda.items {
			x.passed = 0
		}
	}
	due := int64(Never)
	for _, x := range t.agenda.items {
		if at := t.pendingAt(x); x.Time != nil && at != Never && !t.isBlocked(x) {
			due = min(due, span.Add(x.passed, max(0, at-x.Time.Now())))
		}
	}
	if due == Never {
		return Never
	}
	if t.idle.passed > 0 {
		due = max(due, span.Add(t.idle.passed, min(t.env.CloseIdle, idleStep)))
	}
	return span.Add(t.idle.since, max(due, t.env.CloseIdle))
}

// CloseIdle moves stream time on, by the time that has passed on the wall clock until now, and does
// what is due then. now is a recent time on the clock of IdleDue. The caller must have asked the
// brokers, at now or later, whether all inputs were read to their ends.
//
// CloseIdle does nothing before the time that IdleDue returned. It also does nothing if a record
// has come since, because the task is then no longer idle. After an error, the task must be rolled
// back or closed.
func (t *Task) CloseIdle(now int64) (did bool, err error) {
	if t.failed != nil {
		return false, t.failed
	}
	defer t.recoverError("process", &err)
	t.pin()
	if t.env.CloseIdle <= 0 || t.idle.since < 0 || t.idleDue(now) > now {
		return false, nil
	}
	t.context().SetWeight(1)
	t.beginStep(t.streamTime)
	passed := now - t.idle.since
	for _, p := range t.agenda.items {
		// This must be known before any operator runs. An operator that gets old records in this
		// step must not move its own clock on in the same step.
		p.wasBlocked = t.isBlocked(p)
	}
	t.streamTime = span.Add(t.streamTime, passed-t.idle.passed)
	t.newest = max(t.newest, t.streamTime)
	if m := &t.watermarks; t.env.Watermarks {
		m.limit, m.goal = max(m.limit, t.streamTime), max(m.goal, t.streamTime)
	}
	t.idle.passed, t.hasUncommitted = passed, true
	*t.context().Clock(meta.IdleClock) = t.streamTime
	for _, p := range t.agenda.items {
		by := passed - p.passed
		p.passed = passed
		if p.kind != HeldResults || p.wasBlocked || p.Time.Now() < 0 {
			continue
		}
		p.Time.skip(by)
		if p.Run != nil {
			t.setTimerRec(p.Time.Now())
			p.run()
		}
	}
	t.runStreamItems()
	return true, nil
}
