package worker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/internal/state"
)

// answers are the questions to the stores of a task that wait for a checkpoint. Most answers need
// none: the rows that only memory has are copied. If they are too many, the answer comes from the
// disk alone, as a checkpoint has left it that begins after the question.
type answers struct {
	isOpen  bool      // the task runs and may be asked
	waiting []*waiter // for a checkpoint to begin
	begun   []*waiter // for the checkpoint that is under way
}

// waiter is a question that waits for a checkpoint.
type waiter struct {
	slot   int
	q      *state.Question
	answer state.Answer
	result chan state.Answer // nil if the task is gone
}

const (
	// mostLooks is how many rows an answer may look at before the task goes on with its records. This
	// takes a fraction of a millisecond.
	mostLooks = 8 << 10
	// mostCopied is how many bytes of rows one answer may copy.
	mostCopied = 4 << 20
	// longestAnswer is how long an answer may take. Until it ends, the disk keeps rows that were
	// deleted or replaced meanwhile.
	longestAnswer = 5 * time.Minute
)

// errSlow means that the reader of an answer took too long.
var errSlow = fmt.Errorf("the reader took longer than %v, and the state of that time is gone; "+
	"read again, in smaller ranges", longestAnswer)

// Ask calls visit for the entries that answer a question about the last commit, until visit returns
// false. It returns state.ErrRestoring before the task runs, and state.ErrMoved when the task is
// closed.
func (t *Task) Ask(ctx context.Context, slot int, q *state.Question, visit func(state.Found) bool) error {
	select {
	case <-t.opened:
	default:
		return state.ErrRestoring
	}
	if q.Op == state.OpChange {
		return t.awaitChange(ctx, slot, q)
	}
	a, err := t.ask(ctx, slot, q)
	if q.Seen != nil || q.After != nil {
		err = passing(err)
	}
	isBegun := err == nil
	if isBegun {
		err = Visit(a, q, visit)
	}
	if err != nil && t.unlessDamaged(err) == nil {
		return state.ErrRestoring
	}
	if isBegun && err != nil && !errors.Is(err, state.ErrQuestion) && t.closing.Load() {
		return state.ErrMoved
	}
	return err
}

// Visit calls visit for the entries of an answer, until visit returns false, and releases the
// answer. It returns an error if this takes longer than longestAnswer.
func Visit(a state.Answer, q *state.Question, visit func(state.Found) bool) error {
	defer a.Release()
	if q.Op != state.OpGet {
		late := time.AfterFunc(longestAnswer, a.Release)
		defer late.Stop()
	}
	began := time.Now()
	err := a.Visit(visit)
	if err != nil && !errors.Is(err, state.ErrQuestion) && time.Since(began) >= longestAnswer {
		return errSlow
	}
	return err
}

// ask begins an answer.
func (t *Task) ask(ctx context.Context, slot int, q *state.Question) (a state.Answer, err error) {
	room := mostCopied
	if q.Op == state.OpGet {
		room = math.MaxInt
	}
	var late *waiter
	for progress := state.Partial; progress == state.Partial; {
		looked := t.look(ctx, func() {
			progress = state.Complete
			if !t.answers.isOpen {
				err = t.whyClosed()
				return
			}
			if err = t.checkRecent(slot, q); err != nil {
				return
			}
			live, now := t.Stores().All()[slot], t.Clocks().CommittedTime()
			if a, progress, err = state.Continue(a, mostLooks, live, q, now, room); progress == state.Changed {
				a, progress, err = state.Continue(nil, math.MaxInt, live, q, now, room)
			}
			if err == nil && progress == state.TooLarge && t.Worker().gate.isInHook {
				a, err = nil, state.ErrRestoring // a hook that waited for a checkpoint would wait for itself
			}
			if err == nil && progress == state.TooLarge {
				late = &waiter{slot: slot, q: q, result: make(chan state.Answer, 1)}
				t.answers.waiting = append(t.answers.waiting, late)
			}
		})
		if looked != nil {
			return nil, looked
		}
	}
	if late == nil {
		return a, err
	}
	t.wake()
	select {
	case a = <-late.result:
	case <-ctx.Done():
		go func() {
			if a := <-late.result; a != nil {
				a.Release()
			}
		}()
		return nil, context.Cause(ctx)
	}
	if a == nil {
		return nil, state.ErrMoved
	}
	return a, nil
}

func (t *Task) whyClosed() error {
	if t.isReleased || t.closing.Load() {
		return state.ErrMoved
	}
	return state.ErrRestoring
}

// wantsCheckpoint reports whether answers wait for a checkpoint that can begin now.
func (t *Task) wantsCheckpoint() bool {
	return len(t.answers.waiting) > 0 && !t.replica.IsCheckpointing()
}

// beginAnswers begins the checkpoint that answers wait for.
func (t *Task) beginAnswers() error {
	waiting := t.answers.waiting
	t.answers.waiting = nil
	for _, x := range waiting {
		// Without room for rows, the answer takes over only what it must know of this moment.
		a, complete, err := state.Begin(t.Stores().All()[x.slot], x.q, t.Clocks().CommittedTime(), 0)
		if err != nil || complete {
			x.result <- a
			continue
		}
		x.answer = a
		t.answers.begun = append(t.answers.begun, x)
	}
	if len(t.answers.begun) == 0 {
		return nil
	}
	if err := t.beginCheckpoint(); err != nil {
		return err
	}
	if !t.replica.IsCheckpointing() {
		t.endAnswers() // the disk has everything
	}
	return nil
}

// endAnswers is called when the checkpoint is on disk that the answers wait for.
func (t *Task) endAnswers() {
	for _, x := range t.answers.begun {
		x.answer.Pin()
		x.result <- x.answer
	}
	t.answers.begun = nil
}

// refuseAnswers tells all who wait that the task is gone, and lets nobody ask any more.
func (t *Task) refuseAnswers() {
	t.answers.isOpen = false
	t.watchers.wakeAll()
	t.Worker().answerCallers()
	for _, x := range append(t.answers.waiting, t.answers.begun...) {
		x.result <- nil
	}
	t.answers.waiting, t.answers.begun = nil, nil
}

// callHooks calls f, whose hooks may read the worker's stores through the App.
func (w *Worker) callHooks(f func()) {
	w.gate.isInHook = true
	w.gate.open()
	f()
	w.gate.close()
	w.gate.isInHook = false
}
