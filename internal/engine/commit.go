package engine

import (
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/invariants"
	"github.com/kolkstreams/kolk/internal/state"
)

// HasUncommitted reports whether there is anything to commit. This is so if, since the last commit,
// records were taken, dropped or sent, control records were passed, or a timer has fired. It is
// also so before the first commit after CommitFirst, and if Begin has written to a store.
func (t *Task) HasUncommitted() bool {
	hasChanges := t.hasUncommitted || t.queues.HasUncommitted() || t.carried.HasUncommitted() ||
		t.drops.HasUncommitted() || t.stores.HasUncommitted() || t.calls.HasUncommitted()
	return (hasChanges || t.commitFirst) && !t.halt.IsFrozen
}

// Prepare lets operators send what they hold back until a commit. Call it before Flush.
func (t *Task) Prepare() (err error) {
	if t.failed != nil || t.commitFirst {
		return t.failed
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	t.current.SetWeight(1)
	if t.stores.HasShorterRetention() {
		t.runDue()
	}
	t.flushOperators()
	t.calls.Save()
	t.noteHolds()
	return nil
}

// runDue is called if the retention of a store is shorter than before. It lets operators send the
// results that are due at once for this reason. The entries of these results expire only after the
// commit.
func (t *Task) runDue() {
	for _, p := range t.agenda.of(HeldResults) {
		if now := p.Time.Now(); p.Run != nil && now >= 0 && p.Due() <= now {
			t.hasUncommitted = true
			t.current.BeginTimer(now)
			p.Run(t.current.Rec())
		}
	}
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
	written, o := int64(-1), t.writers[slot]
	if o != nil {
		written = o.Now()
		if written < 0 { // a watermark has held the clock back since its first record
			written = o.Received()
		}
	}
	at = t.stores.Expiry(slot).Times(o != nil, written)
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
		t.lastCommit, t.commitFirst = t.markCommitted(), false
		return nil
	}
	t.stores.Committed()
	t.calls.Committed()
	t.drops.Committed()
	t.reviewSamples()
	t.queues.Committed()
	t.lastCommit, t.hasUncommitted, t.commitRequested, t.formerHold = t.markCommitted(), false, false, Never
	t.carried.Committed()
	return nil
}

// CommittedTime returns the stream time of the last commit, in ms.
func (t *Task) CommittedTime() int64 { return t.lastCommit.stream }

// markCommitted notes the present clocks as committed, also for the stores. It returns the
// clocks to which a later Rollback returns.
func (t *Task) markCommitted() committedTimes {
	s := committedTimes{stream: t.streamTime, newest: t.newest, steps: t.steps.stepMark}
	s.trust, t.oldestTaken = t.trust.clone(), Never
	for i := range t.sources {
		s.watermarks = append(s.watermarks, t.committableWatermark(i))
	}
	t.carried.CommitNumbers()
	for i := range t.sinks {
		t.sinks[i].committed = t.sinks[i].hold
	}
	for slot := range t.Sub.Stores {
		at := t.streamTime
		switch o, c := t.writers[slot], t.storeClocks[slot]; {
		case slices.Contains(t.readLater, slot):
			at = min(o.Now(), c.Now())
		case o != nil:
			at = o.Now()
		case c != nil:
			at = c.Now()
		}
		t.stores.Expiry(slot).SetCommittedTime(at)
	}
	return s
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
	t.streamTime, t.newest = t.lastCommit.stream, t.lastCommit.newest
	t.resetLimits()
	t.steps = steps{stepMark: t.lastCommit.steps}
	t.trust = t.lastCommit.trust.clone()
	t.queues.Rollback()
	for i := range t.sources {
		t.sources[i].reader, t.sources[i].surveyed = nil, 0
	}
	t.drops.Rollback()
	t.calls.Rollback()
	t.hasUncommitted, t.commitRequested = false, false
	if err := t.build(); err != nil {
		return err
	}
	t.expireByClocks()
	if t.hasBegun {
		return t.Begin()
	}
	return nil
}
