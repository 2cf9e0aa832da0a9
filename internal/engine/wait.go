package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/input"
)

// Never is the time of something that will not happen.
const Never = clocks.Never

// Reason says why a task takes no record.
type Reason uint8

// The reasons. Process can go on at once for the first two.
const (
	NoReason    Reason = iota
	DueFirst           // results, timers or a watermark are due, even without a record
	NoInput            // all is done: there is no record, and no step or call is under way
	FirstCommit        // see CommitFirst
	Paused             // see Stop
	Calls              // calls in the background are under way
	Rows               // a stream waits for the rows of a table: see input.Queues.RowRound
	Alignment          // the task is far ahead of the slowest source: see input.Queues.Turn
	Unfetched          // the broker has records of an input that the task has not got
	Unconfirmed        // the leader of an empty input must say whether that is at its end
	MaxIdle            // an input is empty, and another one is not
	Frontier           // earlier records may be in flight: see input.Queues.Slowest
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
	// it can now, and Never if it needs an event. After MaxIdle, a survey may have to follow.
	Until int64
	// IsProlonged is that of input.Wait.
	IsProlonged bool
}

// Wait returns why Process would take no record at the time now. It runs no user code. It asks what
// Process asks, in the same order, so the answer is never out of date.
func (t *Task) Wait(now int64) Wait {
	switch {
	case t.isFrozen:
		return Wait{Reason: Paused, Until: Never}
	case t.commitFirst:
		return Wait{Reason: FirstCommit, Until: Never}
	case t.calls.IsBlocked():
		return Wait{Reason: Calls, Until: Never}
	case t.clocks.MustContinue() || t.calls.Ready() != nil || t.nextFill() != nil:
		return Wait{Reason: DueFirst}
	case t.calls.IsFull():
		return Wait{Reason: Calls, Until: Never}
	case t.clocks.IsDue():
		return Wait{Reason: DueFirst}
	}
	w := t.waitForRecord(now)
	if w.Until > 0 && t.clocks.HasOldHolds() {
		return Wait{Reason: DueFirst}
	}
	if w.Until > 0 && t.calls.AreInFlight() {
		w.Reason = Calls
	}
	return w
}

// reasons translates those of the queues.
var reasons = [...]Reason{input.NoInput: NoInput, input.Paused: Paused, input.Rows: Rows, input.Unfetched: Unfetched,
	input.Unconfirmed: Unconfirmed, input.MaxIdle: MaxIdle, input.Frontier: Frontier}

// waitForRecord is Wait for a task that has nothing to do but records.
func (t *Task) waitForRecord(now int64) Wait {
	i, w := t.queues.Wait(now)
	switch {
	case w.Reason != input.NoReason:
		return Wait{Reason: reasons[w.Reason], Input: w.Input, Until: w.Until, IsProlonged: w.IsProlonged}
	case i < 0 || !t.queues.IsDecoded(i): // Process decodes a record first
		return Wait{}
	}
	switch t.clocks.Obstacle(i) {
	case clocks.CallsFirst:
		return Wait{Reason: Calls, Until: Never}
	case clocks.TooFarAhead:
		return Wait{Reason: Alignment, Until: Never}
	}
	return Wait{}
}
