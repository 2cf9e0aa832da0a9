package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/invariants"
)

// Process takes the next record through the operators, goes on with what is due, or moves the
// clocks one step towards a watermark. If it returns false, Wait says why. now is the time of a
// monotonic clock, in ms.
//
// After an error, Failed reports whether the task must be rolled back or closed. If not, Process
// may be called again later.
func (t *Task) Process(now int64) (did bool, err error) {
	did, err = t.process(now)
	if invariants.Enabled && err == nil {
		err = t.checkProcess(now, did)
	}
	return did, err
}

// process does the first of these things that there is to do.
func (t *Task) process(now int64) (did bool, err error) {
	hasCallers := len(t.calls.All()) > 0
	if t.failed != nil || t.commitFirst || t.isFrozen {
		return false, t.failed
	}
	// While a kept call is in flight, a timer or a step could make another call. That would abort
	// the work of all tasks again. See TestTimersWaitForAKeptCall.
	if hasCallers && t.calls.IsBlocked() {
		return false, nil
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	hasFilled := len(t.fills) > 0 && t.fillStep() // records need not wait for the whole fill
	if hasFilled && t.env.IsReplay {
		// A replay also calls Process for the fill alone. The next record would then be out of order.
		return true, nil
	}
	if t.clocks.MustContinue() {
		t.clocks.Continue()
		return true, nil
	}
	if hasCallers {
		if c := t.calls.Ready(); c != nil {
			t.clocks.SendResult(c)
			return true, nil
		}
		hasRoom := t.calls.Turns().HasRoom()
		if !hasRoom {
			return hasFilled, nil
		}
	}
	return t.clocks.RunDue() || t.processRecord(now) || hasFilled, nil
}

// processRecord chooses the next record, and does one step of what must come before it, or takes
// it.
func (t *Task) processRecord(now int64) (did bool) {
	qs := t.queues
	if qs.IsHalted() { // nothing may be decoded, since that could drop records
		return t.clocks.FollowAtRest()
	}
	t.current.BeginSample()
	for i := range t.Sub.Inputs {
		// A sorted record has its place in a header, and is decoded only in its turn.
		if !qs.IsSorted(i) && qs.Undecoded(i) != nil {
			t.readers.DecodeHead(i)
		}
	}
	i := qs.Choose(now)
	if i < 0 {
		return t.clocks.FollowAtRest()
	}
	if qs.IsSorted(i) {
		t.readers.DecodeHead(i)
		if !qs.IsDecoded(i) { // it was dropped
			return true
		}
	}
	if !qs.IsDecoded(i) { // Choose returns a single input even if it is empty
		t.calls.Turns().SetRecordWaiting(false)
		return t.clocks.FollowAtRest()
	}
	if obstacle := t.clocks.Obstacle(i); obstacle != clocks.NoObstacle {
		if obstacle == clocks.CallsFirst {
			// Timers of the wall clock must now leave it a turn. Their new calls could keep it
			// waiting for ever.
			t.calls.Turns().SetRecordWaiting(true)
		}
		return t.clocks.FollowAtRest()
	}
	// Each of these is a step of its own. The next call chooses a record again.
	if t.isOrdered && t.readers.JudgeInTurn(i) {
		return true
	}
	hasStepped := t.clocks.Before(i)
	if !hasStepped {
		t.take(i)
	}
	return true
}

// take passes the head of an input's queue to the operators, and does what is due after it.
func (t *Task) take(i int) {
	t.clocks.Take(i)
	t.readers.Take(i)
	if t.env.Trace != nil {
		t.traced = t.env.Trace(t.current.Rec())
	}
	t.readers.Process(i)
	t.current.EndSample()
	t.clocks.After()
	t.current.Finish()
}

// recoverError is deferred by all methods that run operators or change stores. It recovers a panic
// and turns it into the method's error.
func (t *Task) recoverError(stage string, err *error) {
	p := recover()
	t.globals.Unpin()
	if t.current.IsTimed() {
		t.current.SetWeight(0)
	}
	if p != nil {
		*err = t.stop(stage, p)
	}
	if done := t.traced; done != nil {
		t.traced = nil
		done(*err)
	}
}

// stop turns the value of a panic into an error. The task stops, unless the record can be tried
// again.
func (t *Task) stop(stage string, p any) error {
	err := t.current.Recovered(stage, p)
	wasDecoding := t.readers.Interrupt()
	// An operator that an outage interrupts has left its record half done, so only decoding can be
	// tried again. See TestOutageAfterAFailedDecoder.
	if canRetry := wasDecoding && current.IsOutage(err); !canRetry {
		t.failed = err
	}
	return err
}

// Failed reports whether an error has stopped the task in the middle of its work, so that it must
// be rolled back or closed.
func (t *Task) Failed() bool { return t.failed != nil }

// Finished returns an offset of an input before which a commit would now have all that follows from
// the records, except for what waits for event time or a timer. It is 0 if that is not known.
// Only the calls of the node upTo and of those upstream count; none if it is nil.
func (t *Task) Finished(input int, upTo *graph.Node) int64 {
	if t.failed != nil || t.clocks.Unfinished() {
		return 0
	}
	return t.calls.Finished(input, upTo)
}

// Punctuate fires the timers that are due by the wall clock, in ms.
func (t *Task) Punctuate(wall int64) (err error) {
	if t.failed != nil || t.commitFirst {
		return t.failed
	}
	if t.clocks.NextWall(wall) > wall {
		return nil
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	t.clocks.Punctuate(wall)
	return nil
}
