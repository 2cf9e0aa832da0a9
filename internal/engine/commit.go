package engine

import (
	"errors"

	"github.com/kolkstreams/kolk/internal/engine/invariants"
	"github.com/kolkstreams/kolk/internal/state"
)

// HasUncommitted reports whether there is anything to commit. This is so if, since the last commit,
// records were taken, dropped or sent, control records were passed, or a timer has fired. It is
// also so before the first commit after CommitFirst, and if Begin has written to a store.
func (t *Task) HasUncommitted() bool {
	hasChanges := t.hasUncommitted || t.queues.HasUncommitted() || t.carried.HasUncommitted() ||
		t.drops.HasUncommitted() || t.stores.HasUncommitted() || t.calls.HasUncommitted() || t.clocks.HasUncommitted()
	return (hasChanges || t.commitFirst) && !t.isFrozen
}

// Prepare lets operators send what they hold back until a commit. Call it before Flush.
func (t *Task) Prepare() (err error) {
	if t.failed != nil || t.commitFirst {
		return t.failed
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	t.current.SetWeight(1)
	t.clocks.Prepare(t.beforeCommit)
	t.calls.Save()
	t.clocks.NoteHolds()
	return nil
}

// Flush calls write for every dirty entry of every store. The bytes stay valid until Committed or
// Rollback.
func (t *Task) Flush(write func(d *state.Decl, key, value []byte, at int64) error) error {
	for round := 0; ; round++ {
		if more, err := t.FlushRound(round, write); err != nil || !more {
			return err
		}
	}
}

// FlushRound is Flush for the stores of one round: see Sub.Rounds. Rounds count from 0. more
// reports whether there is another one.
func (t *Task) FlushRound(round int, write func(d *state.Decl, key, value []byte, at int64) error) (more bool,
	err error) {
	if t.failed != nil || t.commitFirst {
		return false, t.failed
	}
	defer t.recoverError("process", &err)
	return t.stores.Flush(round, write)
}

// Observed says how far a store has come. Uncommitted writes count. ok is false before the first
// write, and for stores whose entries do not expire by event time.
func (t *Task) Observed(slot int) (at state.Times, ok bool, err error) {
	if _, ages := t.stores.All()[slot].(state.Ageing); !ages {
		return at, false, nil
	}
	if t.failed != nil {
		return at, false, t.failed
	}
	defer t.recoverError("process", &err)
	at = t.clocks.View().StoreTimes(slot)
	return at, at.Latest >= 0, nil
}

// Committed makes the entries of the last Flush committed. Call it when the transaction was
// committed.
func (t *Task) Committed() (err error) {
	defer t.recoverError("commit", &err)
	t.checks.committed = t.checks.offered
	if t.commitFirst { // what processors wrote when they began belongs to the next commit
		t.hasUncommitted = t.hasUncommitted || t.queues.HasUncommitted()
		t.queues.Committed()
		t.clocks.MarkCommitted()
		t.commitFirst = false
		return nil
	}
	t.stores.Committed()
	t.calls.Committed()
	t.drops.Committed()
	t.queues.Committed()
	t.clocks.Committed()
	t.carried.Committed()
	t.hasUncommitted, t.commitRequested = false, false
	return nil
}

// Rollback returns to the last commit. The stores, clocks and offsets are as they were then, the
// operators are new, and the queues are empty. The caller must fetch each input again from
// Position. If a store is broken, the task stays failed.
func (t *Task) Rollback() (err error) {
	if _, broken := errors.AsType[state.Broken](t.failed); broken {
		return t.failed
	}
	if invariants.Enabled {
		defer t.checkRollback(&err)
	}
	defer t.recoverError("rollback", &err)
	t.failed = nil
	closeErr := t.closeOperators()
	if closeErr != nil {
		t.env.Log.Warn("processor did not close", "task", t.ID, "error", closeErr)
		t.failed = nil
	}
	t.stores.Rollback()
	t.carried.Rollback()
	t.clocks.Rollback()
	t.queues.Rollback()
	t.drops.Rollback()
	t.calls.Rollback()
	t.hasUncommitted, t.commitRequested = false, false
	if err := t.build(true); err != nil {
		return err
	}
	if t.hasBegun {
		return t.Begin()
	}
	return nil
}
