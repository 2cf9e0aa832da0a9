package engine

import (
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Reason says why a task takes no record.
type Reason uint8

// The reasons. Process can go on at once for the first two.
const (
	NoReason    Reason = iota
	DueFirst           // results, timers or a watermark are due, even without a record
	NoInput            // all is done: there is no record, and no step or call is under way
	FirstCommit        // see CommitFirst
	Paused             // see Halt
	Calls              // calls in the background are under way
	Rows               // a stream waits for the rows of a table: see RowRound
	Alignment          // the task is far ahead of the slowest source: see SetAheadLimit
	Unfetched          // the broker has records of an input that the task has not got
	Unconfirmed        // the leader of an empty input must say whether that is at its end
	MaxIdle            // an input is empty, and another one is not
	Frontier           // earlier records may be in flight: see Slowest
	// Only a driver knows these two.
	Outage        // a serde or a function has reported one
	CommitRefused // the group must assign the tasks again
)

// Wait is the one answer to why a task does not go on. The poll's timeout, Health, the
// acknowledgement of a pause and dev all go by it, and know no single feature.
type Wait struct {
	Reason Reason
	Input  int // for Unfetched, Unconfirmed and MaxIdle
	// Until is when Process can go on without an event such as a fetch, on the clock of Process: 0 if
	// it can now, and Never if it needs an event.
	Until int64
}

// Wait returns why Process would take no record at the time now. It runs no user code. It asks what
// Process asks, in the same order, so the answer is never out of date.
func (t *Task) Wait(now int64) Wait {
	switch {
	case t.halt.IsFrozen:
		return Wait{Reason: Paused, Until: Never}
	case t.commitFirst:
		return Wait{Reason: FirstCommit, Until: Never}
	case t.waitsForKeptCall():
		return Wait{Reason: Calls, Until: Never}
	case t.steps.isUnfinished || t.hasToFollow() || t.readyCaller() != nil:
		return Wait{Reason: DueFirst}
	case t.anyCaller((*caller).IsFull) != nil:
		return Wait{Reason: Calls, Until: Never}
	case t.isDueBy(-1):
		return Wait{Reason: DueFirst}
	}
	w := t.waitForRecord(now)
	if w.Until > 0 && t.limits.hasOldHolds {
		return Wait{Reason: DueFirst}
	}
	if w.Until > 0 && t.hasCalls() {
		w.Reason = Calls
	}
	return w
}

// waitForRecord is Wait for a task that has nothing to do but records.
func (t *Task) waitForRecord(now int64) Wait {
	if t.nextToPeek() >= 0 {
		return Wait{}
	}
	if !t.hasRecords() {
		return t.waitForFetch()
	}
	for i := range t.queues {
		if t.queues[i].len() > 0 && !t.hasHead(i) {
			return Wait{}
		}
	}
	i, w := t.choose(now)
	switch {
	case w.Reason != NoReason:
		return w
	case !t.queues[i].known: // a sorted record is decoded in its turn
	case t.overtakesCalls(i):
		return Wait{Reason: Calls, Until: Never}
	case t.isAligned(i) && t.ahead.mustWait(t.queues[i].time, t.env.AheadRecords):
		return Wait{Reason: Alignment, Until: Never}
	}
	return Wait{}
}

// waitForFetch is Wait for a task without records that it may take.
func (t *Task) waitForFetch() Wait {
	w := Wait{Reason: NoInput, Until: Never}
	for i := range t.queues {
		switch q := &t.queues[i]; {
		case t.IsStopped(i) || t.AtLimit(i) || t.halt.Rests && q.position >= q.end:
			w.Reason = Paused
		case q.started && q.position < q.end:
			return Wait{Reason: Unfetched, Input: i, Until: Never}
		}
	}
	return w
}

// hasRecords reports whether an input that is not stopped has a record in its queue.
func (t *Task) hasRecords() bool {
	for i := range t.queues {
		if t.queues[i].len() > 0 && !t.IsStopped(i) {
			return true
		}
	}
	return false
}

// choose returns the input whose head has the earliest event time, or why the task must not take
// it yet. For equal times it takes rows, and else the input that was declared first, so that the
// order does not depend on the speed of fetching. The heads must be decoded.
func (t *Task) choose(now int64) (best int, w Wait) {
	best = -1
	isHeld := false
	for i := range t.queues {
		switch waits, _ := t.awaitsRows(i); {
		case waits:
			isHeld = true
		case !t.hasHead(i):
		case best < 0 || t.isBefore(i, best):
			best = i
		}
	}
	for i := range t.queues { // all of them, so that the task begins to wait for every empty queue at once
		if q := &t.queues[i]; best < 0 {
			q.idleSince = -1
		} else if !q.known && q.started && !t.isCutOff(i) && !t.isSorted(i) {
			if until := t.waitsUntil(i, now); until > max(now, w.Until) {
				w = Wait{Reason: MaxIdle, Input: i, Until: until}
			}
		}
	}
	switch {
	case best < 0 && isHeld:
		return best, Wait{Reason: Rows, Until: Never}
	case best < 0:
		return best, Wait{Reason: NoInput, Until: Never}
	case t.IsStopped(best):
		return best, Wait{Reason: Paused, Until: Never}
	case w.Reason == MaxIdle && t.queues[w.Input].idleSince < 0:
		w.Reason = Unfetched
	case w.Reason == NoReason && t.meeting > 1:
		if i := t.unconfirmed(best); i >= 0 {
			w = Wait{Reason: Unconfirmed, Input: i, Until: Never}
		}
	}
	if w.Reason == NoReason && t.awaitsFrontier() {
		t.order.chosen, w = t.permitFor(best)
	}
	return best, w
}

// waitsUntil returns until when the task must wait for an input that is empty and not sorted.
func (t *Task) waitsUntil(input int, now int64) int64 {
	q := &t.queues[input]
	switch {
	case t.env.IsReplay: // it has fetched all that its goal allows, which may end within a load
		return now
	case t.env.MaxIdle < 0 && q.position >= min(q.source.LoadEnd, q.end): // a load is always awaited
		return now
	case q.hasUnseen():
		q.idleSince = -1
		return Never
	case t.ending.round != nil: // no further record is expected
		return now
	case t.order != nil && t.Sub.Inputs[input].Repartition:
		// The topic closes a cycle. Each round trip would stop a backlog for MaxIdle again.
		return now
	case q.idleSince < 0:
		q.idleSince = now
	}
	return span.Add(q.idleSince, t.env.MaxIdle)
}
