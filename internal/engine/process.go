package engine

import (
	"github.com/kolkstreams/kolk/internal/engine/current"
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

func (t *Task) process(now int64) (did bool, err error) {
	hasCallers := len(t.calls.All()) > 0
	if t.failed != nil || t.commitFirst || t.halt.IsFrozen || hasCallers && t.calls.IsBlocked() {
		return false, t.failed
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	if t.steps.isUnfinished {
		t.resume()
		return true, nil
	}
	if t.hasToFollow() {
		t.follow()
		return true, nil
	}
	if hasCallers {
		if c := t.calls.Ready(); c != nil {
			t.goOn(c)
			return true, nil
		}
		hasRoom := t.calls.Turns().HasRoom()
		if !hasRoom {
			return false, nil
		}
	}
	if t.looksAhead && t.isDueBy(-1) && t.step(-1) {
		return true, nil
	}
	qs := t.queues
	if qs.IsHalted() {
		return t.peek() || t.followAtRest(), nil
	}
	t.current.BeginSample()
	for i := range t.sources {
		if !qs.IsSorted(i) && qs.Undecoded(i) != nil {
			t.decodeHead(i)
		}
	}
	if qs.NextToPeek() >= 0 {
		return t.peek(), nil
	}
	i := qs.Choose(now)
	if i < 0 {
		return t.followAtRest(), nil
	}
	if qs.IsSorted(i) {
		t.decodeHead(i)
		if !qs.IsDecoded(i) { // it was dropped
			return true, nil
		}
	}
	if !qs.IsDecoded(i) || hasCallers && t.overtakesCalls(i) {
		t.calls.Turns().SetRecordWaiting(qs.IsDecoded(i))
		return t.followAtRest(), nil
	}
	if qs.IsTooFarAhead(i) {
		return t.followAtRest(), nil
	}
	if t.overtaking.isPossible && (t.awaitsCuts(i) || t.awaitsHearing(i)) {
		return t.followAtRest(), nil
	}
	if t.overtaking.isPossible || t.overtaking.hasBegun() {
		hasStepped := t.limitClocksFor(i)
		if hasStepped {
			return true, nil
		}
	}
	if t.order != nil && t.prepareTurn(i) {
		return true, nil
	}
	if t.looksAhead && t.stepBefore(qs.HeadTime(i).At) {
		return true, nil
	}
	t.take(i)
	return true, nil
}

// take passes the head of an input's queue to the operators, and does what is due after it.
func (t *Task) take(i int) {
	t.beginStep()
	if t.order != nil {
		t.beginPlace(i)
	}
	isOutOfOrder := t.queues.Take(i, *t.nudged)
	if isOutOfOrder {
		*t.order.disorderedAt = t.env.Wall()
	}
	s, r, time := &t.sources[i], t.queues.Head(i), t.queues.HeadTime(i)
	at := time.At
	t.current.Take(i, r, at)
	rec := t.current.Rec()
	if len(r.Headers) > 0 && t.Sub.Inputs[i].Repartition {
		rec.Headers, rec.IsErasure = current.CutErasure(r.Headers)
	}
	t.oldestTaken = min(t.oldestTaken, at)
	t.noteTaken(i, at, time.HasOtherClock)
	if s.sharesLag {
		s.lag.Note(t.queues.PartitionTime(i) - at)
	}
	if at > t.newest {
		t.newest = at
		t.streamTime = max(t.streamTime, min(at, t.limits.least))
		for _, c := range t.taskClocks {
			*c.now = max(*c.now, min(at, *c.limit))
		}
	}
	if t.current.IsTimed() {
		t.current.SetNode(t.Sub.Inputs[i].Node)
	}
	if t.env.Trace != nil {
		t.traced = t.env.Trace(rec)
	}
	var suspicions []suspicion
	if len(t.queues.Missed()) > 0 {
		suspicions = t.suspicions()
	}
	if n := len(r.Headers); n == 0 || r.Headers[n-1].Key != current.ReentryHeader || t.reenter(t.Sub.Inputs[i].Node) {
		s.reader.Process(rec)
	}
	rec.IsErasure = false // what is due now does not follow from it
	if len(suspicions) > 0 {
		t.countOverdue(i, suspicions)
	}
	t.popHead(i)
	t.current.EndSample()
	t.runStreamItems()
	t.settle()
	t.processed++
	t.limits.hasOldHolds = t.limits.followsHolds
}

// Processed returns how many records Process has taken through the operators since the task was
// opened. Steps towards a watermark do not count.
func (t *Task) Processed() int64 { return t.processed }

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
	// A record that was being decoded has changed nothing yet, so it can be decoded again.
	canRetry := t.isDecoding && current.IsOutage(err)
	t.isDecoding = false
	if !canRetry {
		t.failed = err
	}
	return err
}

// Failed reports whether an error has stopped the task in the middle of its work, so that it must
// be rolled back or closed.
func (t *Task) Failed() bool { return t.failed != nil }

// OldestTaken returns the least event time of the records since the last commit, or Never.
func (t *Task) OldestTaken() int64 { return t.oldestTaken }
