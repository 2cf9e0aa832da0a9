package engine

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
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

// EventTimer is the stream time of an operator, with the work that the operator must do when this
// time has moved.
type EventTimer struct {
	Node *graph.Node
	// Time is the operator's stream time. It is -1 before the operator's first record. Until then
	// the wall clock does not move it.
	Time *OperatorTime
	// Due returns the stream time at which the operator next has something to send or to end. It
	// returns the largest time if the operator holds nothing back. Due is nil for operators that
	// never do.
	Due func() int64
	// Run does what is due at Time, until Work.Pause says to stop. It is nil if Due is nil.
	Run func(r *Rec)
}

// Work is an EventTimer that is registered with a task.
type Work struct {
	EventTimer
	pause
	upstream   []*Work // the operators upstream that may hold something back
	passed     int64   // how many ms of the idle time have already moved this clock
	wasBlocked bool    // an operator upstream held something back when the step began
}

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

// AddEventTimer registers the stream time of an operator. Sub.Build calls it.
func (t *Context) AddEventTimer(p EventTimer) *Work {
	w := &Work{EventTimer: p}
	if p.Run != nil {
		w.pause = pause{task: t.task(), isApart: t.Sub.IsApart(p.Node), isShared: t.isShared(p.Time)}
	}
	t.eventTimers = append(t.eventTimers, w)
	return w
}

// sortEventTimers sorts the event timers so that each operator comes after all operators upstream
// of it.
func (t *Task) sortEventTimers() {
	upstream := make(map[*Work][]*graph.Node, len(t.eventTimers))
	for _, p := range t.eventTimers {
		upstream[p] = p.Node.Upstream()
	}
	slices.SortStableFunc(t.eventTimers, func(a, b *Work) int {
		return cmp.Compare(len(upstream[a]), len(upstream[b]))
	})
	for _, p := range t.eventTimers {
		for _, other := range t.eventTimers {
			if other != p && other.Due != nil && slices.Contains(upstream[p], other.Node) && other.Node != p.Node {
				p.upstream = append(p.upstream, other)
			}
		}
	}
}

// hasPending reports whether the operator holds something back.
func (p *Work) hasPending() bool {
	return p.Time.Now() >= 0 && p.Due != nil && p.Due() != noTimer
}

// isBlocked reports whether an operator upstream holds something back. What that operator sends
// later has old event times. These records would be late if this operator's stream time went on
// before they come.
func (p *Work) isBlocked() bool {
	return slices.ContainsFunc(p.upstream, (*Work).hasPending)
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
		return noTimer, t.failed
	}
	defer t.recoverError("process", &err)
	t.pin()
	return t.idleDue(now), nil
}

func (t *Task) idleDue(now int64) int64 {
	if t.steps.isUnfinished || t.halt.Rests {
		return noTimer
	}
	if t.streamTime < 0 || t.streamTime < t.newest || !t.caughtUp() || t.HasCalls() {
		t.idle.since = -1
		return noTimer
	}
	if t.idle.since < 0 {
		t.idle = idle{since: now}
		for _, p := range t.eventTimers {
			p.passed = 0
		}
	}
	due := int64(noTimer)
	at := func(passed, clock, when int64) {
		if when != noTimer {
			due = min(due, span.Add(passed, max(0, when-clock)))
		}
	}
	at(t.idle.passed, t.streamTime, min(t.due, t.scheduled(StreamClock)))
	for _, x := range t.expiry {
		if t.stores[x.slot].Stats().Entries > 0 {
			at(t.idle.passed, t.streamTime, x.next)
		}
	}
	for _, p := range t.eventTimers {
		if p.hasPending() && !p.isBlocked() {
			at(p.passed, p.Time.Now(), p.Due())
		}
	}
	if due == noTimer {
		return noTimer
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
	for _, p := range t.eventTimers {
		// This must be known before any operator runs. An operator that gets old records in this
		// step must not move its own clock on in the same step.
		p.wasBlocked = p.isBlocked()
	}
	t.streamTime = span.Add(t.streamTime, passed-t.idle.passed)
	t.newest = max(t.newest, t.streamTime)
	if m := &t.watermarks; t.env.Watermarks {
		m.limit, m.goal = max(m.limit, t.streamTime), max(m.goal, t.streamTime)
	}
	t.idle.passed, t.hasUncommitted = passed, true
	*t.context().Clock(meta.IdleClock) = t.streamTime
	for _, p := range t.eventTimers {
		by := passed - p.passed
		p.passed = passed
		if p.wasBlocked || p.Time.Now() < 0 {
			continue
		}
		p.Time.skip(by)
		if p.Run != nil {
			t.setTimerRec(p.Time.Now())
			p.run()
		}
	}
	t.expireAndFire()
	return true, nil
}
