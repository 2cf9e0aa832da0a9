package engine

import (
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/invariants"
	"github.com/kolkstreams/kolk/internal/state"
)

// RecordError says that a record could not be decoded, processed or written.
type RecordError struct {
	Stage     string // "decode", "process" or "produce"; "open" in the Init of a processor, and "close" in its Close
	Task      string
	Node      string
	Alias     string // see graph.Node
	Topic     string // empty in a timer
	Partition int32
	Offset    int64
	TopicID   [16]byte // zero if it is not known
	Kept      bool     // what failed had waited in an operator; the record at Offset only released it
	Err       error
}

// Error says which record failed, where, and why.
func (e *RecordError) Error() string {
	node := graph.Label(e.Node, e.Alias)
	switch {
	case e.Topic == "" && (e.Stage == "process" || e.Stage == "produce"):
		return fmt.Sprintf("%s at %q, task %s, in a timer: %v", e.Stage, node, e.Task, e.Err)
	case e.Topic == "":
		return fmt.Sprintf("%s at %q, task %s: %v", e.Stage, node, e.Task, e.Err)
	}
	return fmt.Sprintf("%s at %q, task %s, record %s/%d@%d: %v", e.Stage, node, e.Task, e.Topic, e.Partition, e.Offset,
		e.Err)
}

// Unwrap returns the cause.
func (e *RecordError) Unwrap() error { return e.Err }

// PanicError is a panic of user code, as an error.
type PanicError struct {
	Value any
	Stack []byte
}

// Error returns the panic's value as text.
func (e *PanicError) Error() string { return fmt.Sprintf("panic: %v", e.Value) }

// Unwrap returns the panic's value if it is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// StackOf returns the stack of the panic that caused an error; empty if no panic did.
func StackOf(err error) string {
	if p, ok := errors.AsType[*PanicError](err); ok {
		return string(p.Stack)
	}
	return ""
}

// unwind is the value of a panic that carries an error up to the method of Task that was called
// from outside.
type unwind struct{ err error }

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
	hasCallers := len(t.agenda.of(CallResults)) > 0
	if t.failed != nil || t.commitFirst || t.halt.IsFrozen || hasCallers && t.waitsForKeptCall() {
		return false, t.failed
	}
	defer t.recoverError("process", &err)
	t.pin()
	if t.steps.isUnfinished {
		t.resume()
		return true, nil
	}
	if t.hasToFollow() {
		t.follow()
		return true, nil
	}
	if hasCallers {
		if c := t.readyCaller(); c != nil {
			t.goOn(c)
			return true, nil
		}
		if t.fullCaller = t.anyCaller((*caller).IsFull); t.fullCaller != nil {
			t.isRecordBlocked = t.queues.HasRecords()
			return false, nil
		}
		t.isRecordBlocked = false
	}
	if t.looksAhead && t.isDueBy(-1) && t.step(-1) {
		return true, nil
	}
	qs := t.queues
	if qs.IsHalted() {
		return t.peek() || t.followAtRest(), nil
	}
	if t.timing.left == 0 {
		t.context().SetWeight(timedEvery)
	}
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
		t.isRecordBlocked = qs.IsDecoded(i)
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
	t.lastTaken = i + 1
	if t.order != nil {
		t.beginPlace(i)
	}
	isOutOfOrder := t.queues.Take(i, *t.nudged)
	if isOutOfOrder {
		*t.order.disorderedAt = t.env.Wall()
	}
	s, r, time := &t.sources[i], t.queues.Head(i), t.queues.HeadTime(i)
	at := time.At
	t.rec = Rec{
		Time: at, NullKey: r.Key == nil, Headers: r.Headers, Input: i, Offset: r.Offset, RawKey: r.Key, RawValue: r.Value,
	}
	if len(r.Headers) > 0 && t.Sub.Inputs[i].Repartition {
		t.rec.Headers, t.rec.IsErasure = CutErasure(r.Headers)
	}
	t.doing.set(&t.rec)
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
	if t.timing.weight != 0 {
		t.context().SetNode(t.Sub.Inputs[i].Node)
	}
	if t.env.Trace != nil {
		t.traced = t.env.Trace(&t.rec)
	}
	var suspicions []suspicion
	if len(t.queues.Missed()) > 0 {
		suspicions = t.suspicions()
	}
	if n := len(r.Headers); n == 0 || r.Headers[n-1].Key != ReentryHeader || t.reenter(t.Sub.Inputs[i].Node) {
		s.reader.Process(&t.rec)
	}
	t.rec.IsErasure = false // what is due now does not follow from it
	if len(suspicions) > 0 {
		t.countOverdue(i, suspicions)
	}
	t.popHead(i)
	if t.timing.left--; t.timing.left < 0 {
		t.context().SetWeight(0)
		t.timing.left = timedEvery - 1
	}
	t.runStreamItems()
	t.settle()
	t.processed++
	t.limits.hasOldHolds = t.limits.followsHolds
}

// Processed returns how many records Process has taken through the operators since the task was
// opened. Steps towards a watermark do not count.
func (t *Task) Processed() int64 { return t.processed }

// setTimerRec replaces the current record with the context of a timer at a time.
func (t *Task) setTimerRec(at int64) {
	t.rec = Rec{Time: at, Input: -1}
	t.doing.set(&t.rec)
}

// recoverError is deferred by all methods that run operators or change stores. It recovers a panic
// and turns it into the method's error.
func (t *Task) recoverError(stage string, err *error) {
	p := recover()
	t.unpin()
	if t.timing.weight != 0 {
		t.context().SetWeight(0)
	}
	if p != nil {
		t.stop(stage, p, err)
	}
	if done := t.traced; done != nil {
		t.traced = nil
		done(*err)
	}
}

// stop turns the value of a panic into an error. The task stops, unless the record can be tried
// again.
func (t *Task) stop(stage string, p any, err *error) {
	switch p := p.(type) {
	case unwind:
		*err = p.err
		if _, known := errors.AsType[*RecordError](p.err); !known {
			*err = fmt.Errorf("task %s: %w", t.ID, p.err)
		}
	case state.Broken:
		*err = fmt.Errorf("task %s: %w", t.ID, p)
	default:
		*err = t.recordError(stage, t.node, panicError(p))
	}
	if _, isBroken := p.(state.Broken); !isBroken {
		*err = t.excuse(*err)
	}
	decodes := t.isDecoding
	t.isDecoding = false
	// The record has changed nothing yet, so it can be decoded again.
	if decodes && IsOutage(*err) {
		return
	}
	t.failed = *err
}

// Failed reports whether an error has stopped the task in the middle of its work, so that it must
// be rolled back or closed.
func (t *Task) Failed() bool { return t.failed != nil }

func panicError(p any) error {
	switch p := p.(type) {
	case userError:
		return p.err
	case state.Failed:
		return p
	}
	return &PanicError{Value: p, Stack: debug.Stack()}
}

// userError is the value of a panic with an error that user code cannot return.
type userError struct{ err error }

// Throw fails the current record with an error, as a panic of the user code would. It does not
// return. It is for calls from user code into the library that have no error result.
func (t *Context) Throw(err error) { panic(userError{err}) }

func (t *Task) recordError(stage string, n *graph.Node, err error) error {
	if _, known := errors.AsType[*RecordError](err); known {
		return err
	}
	e := &RecordError{Stage: stage, Task: t.ID, Partition: t.Partition, Offset: t.rec.Offset, Kept: t.rec.Kept, Err: err}
	if n != nil {
		e.Node, e.Alias = n.Name, n.Alias
	}
	if e.Topic = t.Topic(&t.rec); e.Topic != "" {
		e.TopicID = t.topicID(e.Topic)
	}
	return e
}

// Last returns the topic and the offset of the record that the task has processed last. The topic
// is empty in a timer.
func (t *Task) Last() (topic string, offset int64) {
	if t.rec.Input < 0 {
		return "", -1
	}
	return t.Topic(&t.rec), t.rec.Offset
}

// Fatal ends the task's work with an error. It does not return.
func (t *activity) Fatal(err error) { panic(unwind{err}) }

// SetNode sets the node whose code runs next, so that errors name the right node, and the time
// counts for it.
func (t *Context) SetNode(n *graph.Node) {
	if t.timing.weight != 0 {
		t.endPiece()
	}
	t.node = n
}
