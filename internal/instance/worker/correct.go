package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/state"
)

// Correction changes entries of stores from outside.
type Correction struct {
	// Slots are the stores, in the order in which they are changed; none if there is nothing to do.
	Slots []int
	// Entries returns those of a store when its turn has come: it may have followed an earlier one.
	Entries func(slot int) ([]state.Found, error)
	Value   []byte // nil deletes them
	// Member, if not nil, is the key of a row upstream. The entries are that row in its groups.
	Member []byte
	// Outputs is as in current.Erasure.
	Outputs []string
	// JournalKey and JournalValue go to the control topic. At-least-once, they arrive before the
	// changelog records.
	JournalKey, JournalValue []byte
}

// ErrTryAgain means that a task cannot take a correction now, or that its commit was not confirmed.
var ErrTryAgain = errors.New("the task cannot commit at the moment")

// Correct makes a correction between two records, and returns once it is committed. The worker
// calls decide right after a commit, with the next offsets of the inputs. decide may read the task.
func (t *Task) Correct(ctx context.Context, decide func(offsets map[string]int64) (Correction, error)) error {
	err := state.ErrMoved
	t.do(func() { err = t.correct(ctx, decide) })
	return err
}

// Look calls f between two records. f may read the task, with what is not committed yet. It may
// take long, so the worker commits before if it can.
func (t *Task) Look(ctx context.Context, f func() error) error {
	err := state.ErrMoved
	t.do(func() {
		w := t.Worker()
		isReady := func() bool { return ctx.Err() == nil && slices.Contains(w.tasks, t) && !t.Failed() }
		if isReady() && w.state == processing && !w.isResting() && !t.Clocks().Unfinished() {
			w.commit()
		}
		if err = ErrTryAgain; isReady() {
			err = f()
		}
	})
	return err
}

// commitBeforeChange commits, and returns nil if the task can now take a change from outside.
func (t *Task) commitBeforeChange(ctx context.Context) error {
	w := t.Worker()
	isReady := func() bool {
		return ctx.Err() == nil && w.state == processing && slices.Contains(w.tasks, t) &&
			!t.Clocks().Unfinished() && !t.Failed()
	}
	if w.isResting() {
		return errors.New("the application is paused, and commits nothing; give the command `resume` first")
	}
	// With a transaction of its own, a correction that fails takes no records with it.
	if !isReady() || !w.commit() || !isReady() || t.HasUncommitted() {
		return ErrTryAgain
	}
	return nil
}

func (t *Task) correct(ctx context.Context, decide func(map[string]int64) (Correction, error)) error {
	w := t.Worker()
	if err := t.commitBeforeChange(ctx); err != nil {
		return err
	}
	offsets := make(map[string]int64)
	for _, i := range t.inputs {
		offsets[t.topic(i)] = t.Inputs().Next(i)
	}
	c, err := decide(offsets)
	if err != nil || len(c.Slots) == 0 {
		return err
	}
	t.Stores().Edits().SetOutputs(c.Outputs)
	w.calls.task.Store(t)
	for i := 0; i < len(c.Slots) && err == nil; i++ {
		var entries []state.Found
		entries, err = c.Entries(c.Slots[i])
		if err == nil && c.Member != nil {
			err = t.EraseMember(c.Slots[i], entries, c.Member)
		} else if err == nil {
			err = t.Task.Correct(c.Slots[i], entries, c.Value)
		}
	}
	w.calls.task.Store(nil)
	if err == nil {
		err = w.sink.Emit(control.Topic(w.env.Application), 0, c.JournalKey, c.JournalValue, state.NoTime, nil)
	}
	if isBroken(err) {
		w.failed(t, err)
		return ErrTryAgain
	}
	if err != nil {
		w.abort()
		return fmt.Errorf("the correction was rolled back: %w", err)
	}
	before := t.replica.Position(c.Slots[0])
	// A task that has left the worker is being closed by another goroutine.
	if w.commit(); !slices.Contains(w.tasks, t) || t.replica.Position(c.Slots[0]) == before {
		return ErrTryAgain
	}
	return nil
}
