package engine

import (
	"errors"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/invariants"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// HasUncommitted reports whether there is anything to commit. This is so if, since the last commit,
// records were taken, dropped or sent, control records were passed, or a timer has fired. It is
// also so before the first commit after CommitFirst, and if Begin has written to a store.
func (t *Task) HasUncommitted() bool {
	hasChanges := t.hasUncommitted || t.queues.HasUncommitted() || t.carried.HasUncommitted() ||
		t.drops.HasUncommitted()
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
	if t.retentionShortened {
		t.runDue()
	}
	t.flushOperators()
	t.saveCalls()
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
	for slot, s := range t.stores {
		d, own := t.Sub.Stores[slot], 0
		if t.Sub.Rounds != nil {
			own = t.Sub.Rounds[slot]
		}
		if own != round {
			more = more || own > round
			continue
		}
		if err := s.Flush(func(k, v []byte, at int64) error {
			t.hasUncommitted = true
			return write(d, k, v, at)
		}); err != nil {
			return false, &current.RecordError{Stage: "produce", Task: t.ID, Node: d.Name,
				Topic: graph.LogTopic(t.env.App, d), Partition: t.Partition, Offset: -1, Err: err}
		}
	}
	return more, nil
}

// Observed says how far a store has come. Uncommitted writes count. ok is false before the first
// write, and for stores whose entries do not expire by event time.
func (t *Task) Observed(slot int) (at state.Times, ok bool, err error) {
	s, ages := t.stores[slot].(state.Ageing)
	if !ages {
		return at, false, nil
	}
	if t.failed != nil {
		return at, false, t.failed
	}
	defer t.recoverError("process", &err)
	at.Latest = s.Observed()
	if at.Expiry = at.Latest; t.keeps[slot].Clock != nil {
		at.Expiry = t.keeps[slot].Limit(at.Latest, *t.keeps[slot].Clock)
	}
	at.Stream = at.Expiry
	d := t.Sub.Stores[slot]
	if longer := t.keeps[slot].Retention; longer > 0 { // results may still be due: see Prepare
		at.Expiry -= longer - d.Retention - d.Beyond
	}
	if o := t.writers[slot]; o != nil {
		at.IsDated = d.Layout.Form != state.BySession
		if at.Stream = o.Now(); at.Stream < 0 {
			at.Stream = o.Received()
		}
	}
	if at.Stream < 0 {
		at.Stream = at.Latest
	}
	if held := t.keeps[slot].Held; held != nil && *held >= 0 {
		needed := span.Add(*held, d.Retention+d.Beyond) - 1 // the last time at which this entry has not expired
		at.Expiry, at.Stream = min(at.Expiry, needed), min(at.Stream, needed)
	}
	return at, at.Latest >= 0, nil
}

// VersionHeader is the name of the header of changelog records that has the version of the value's
// layout.
const VersionHeader = "v"

// LogHeaders returns the headers of a changelog record.
func LogHeaders(d *state.Decl, value []byte) []Header {
	if d.Format == 0 || value == nil {
		return nil
	}
	return []Header{{Key: VersionHeader, Value: []byte{d.Format}}}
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
	for slot, s := range t.stores {
		if keep := t.keeps[slot]; keep.Held != nil {
			*keep.CommittedHeld = *keep.Held // first, because the store now forgets what has expired
		}
		s.Committed()
	}
	t.commitKeptCalls()
	t.drops.Committed()
	t.reviewSamples()
	t.queues.Committed()
	t.lastCommit, t.hasUncommitted, t.commitRequested, t.formerHold = t.markCommitted(), false, false, Never
	t.carried.Committed()
	if t.retentionShortened {
		t.retentionShortened = false
		for _, keep := range t.keeps {
			keep.Retention = 0
		}
	}
	return nil
}

// CommittedTime returns the stream time of the last commit, in ms.
func (t *Task) CommittedTime() int64 { return t.lastCommit.stream }

// markCommitted notes the present clocks as committed, also in the stores' Keeps. It returns the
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
	for slot, keep := range t.keeps {
		o, c := t.writers[slot], t.storeClocks[slot]
		switch keep.Committed = t.streamTime; {
		case slices.Contains(t.readLater, slot):
			keep.Committed = min(o.Now(), c.Now())
		case o != nil:
			keep.Committed = o.Now()
		case c != nil:
			keep.Committed = c.Now()
		}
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
	for _, s := range t.stores {
		s.Rollback()
	}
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

// UnwrittenBytes returns how many bytes of memory the stores use for three kinds of entries. The
// next commit must write the dirty ones, and the next checkpoint the pending ones. The held ones
// cannot be evicted before this checkpoint has ended.
func (t *Task) UnwrittenBytes() (dirty, pending, held int64) {
	for _, s := range t.stores {
		st := s.Stats()
		dirty, pending, held = dirty+st.Dirty, pending+st.Pending, held+st.Held
	}
	return dirty, pending, held
}
