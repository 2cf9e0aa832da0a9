package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// This file chooses the clock by which each store expires its entries.

// settle lets stores expire entries up to the present clocks: everything that was due by then has
// been done.
func (ag *agenda) settle() {
	if !ag.expiresByOperator() {
		return
	}
	for _, o := range ag.times {
		o.doneUpTo = *o.now
	}
	for _, slot := range ag.readLater {
		c := ag.storeClocks[slot]
		c.forgets = min(c.Now(), ag.writers[slot].Now())
	}
}

// expiresByOperator reports whether stores expire entries by the clocks of their operators.
// Otherwise they go by the largest time written, which the store knows.
//
// A limit can hold the operators back, also one that only the version before a deploy had. And
// at-least-once, a task may die after it has written its changes and before it has committed. Then
// its store has later times than the next task, which processes the records again.
func (ag *agenda) expiresByOperator() bool {
	return ag.hasPlannedLimits || ag.wasLimited || ag.env.KeepsAborted || ag.isOrdered
}

// noteFormerLimits looks for a clock that was committed behind its records.
func (ag *agenda) noteFormerLimits() {
	// After a deploy that removes the limit, the store would otherwise forget windows that are still
	// open (TestDeployKeepsTheWindowsThatAHoldKeepsOpen).
	ag.wasLimited = ag.wasLimited || ag.carried.Past().WasHeldBack()
}

// expireByClocks makes each store expire entries by the clock of the operator that writes the
// store.
func (ag *agenda) expireByClocks() {
	if !ag.expiresByOperator() {
		return
	}
	ag.readLater = nil
	for slot := range ag.sub.Stores {
		e := ag.stores.Expiry(slot)
		switch o, c := ag.writers[slot], ag.storeClocks[slot]; {
		case o != nil && c != nil && ag.sub.Stores[slot].HasRetention():
			// Another operator reads the store, for records that may come later. By the clock of
			// the writer alone, a join would find that the other side has forgotten the window.
			e.SetClock(&c.forgets)
			ag.readLater = append(ag.readLater, slot)
		case o != nil:
			e.SetClock(&o.doneUpTo)
		case c != nil:
			e.SetClock(c.now)
		default:
			e.SetClock(&ag.streamTime)
		}
	}
	ag.settle()
}

// expireByCommittedTime makes stores expire entries by the committed clocks while they are
// restored.
func (ag *agenda) expireByCommittedTime() {
	if !ag.expiresByOperator() {
		return
	}
	for slot := range ag.sub.Stores {
		ag.expireByCommit(slot)
	}
}

// expireByCommit makes one store expire entries by the committed clocks.
func (ag *agenda) expireByCommit(slot int) {
	operator := ""
	if o := ag.writers[slot]; o != nil {
		operator = o.name
	}
	at, ofStore, isKnown := ag.carried.Past().ExpiryTimes(slot, operator)
	if ag.storeClocks[slot] != nil && ag.sub.Stores[slot].HasRetention() {
		at = min(at, ofStore) // others read the store, and go by its own clock
	}
	if !isKnown {
		at = ag.carried.Past().Watermark() // without one, entries expire by the largest time written
	}
	ag.stores.Expiry(slot).SetClock(&at)
	ag.stores.Expiry(slot).SetCommittedTime(at)
}

// keepExpired is called with what an offset lists for a store, or nil. If the retention is longer
// now, entries that had expired before must not come back.
func (ag *agenda) keepExpired(slot int, previous *meta.Part) {
	e := ag.stores.Expiry(slot)
	if !e.MayRevive(previous) {
		return
	}
	if ag.expiresByOperator() {
		// The Start of another input has set a clock that knows nothing yet, and by which no entry
		// has expired (TestWindowThatHasExpiredDoesNotBeginAgainWithALongerGrace).
		ag.expireByCommit(slot)
	}
	e.KeepExpired(previous)
}

// commitStoreTimes tells each store what its clock shows at a commit.
func (ag *agenda) commitStoreTimes() {
	for slot := range ag.sub.Stores {
		at := ag.streamTime
		switch o, c := ag.writers[slot], ag.storeClocks[slot]; {
		case slices.Contains(ag.readLater, slot):
			at = min(o.Now(), c.Now())
		case o != nil:
			at = o.Now()
		case c != nil:
			at = c.Now()
		}
		ag.stores.Expiry(slot).SetCommittedTime(at)
	}
}

// followOwner makes the stores of a standby expire entries by the offsets that carried.Past has
// now.
func (ag *agenda) followOwner() {
	ag.noteFormerLimits()
	ag.committed.stream = max(ag.committed.stream, ag.carried.Past().StreamTime())
	for slot := range ag.sub.Stores {
		e := ag.stores.Expiry(slot)
		e.Follow()
		// The changelog may have rows of a later commit, whose bookmark keeps windows from expiring.
		if ag.expiresByOperator() || e.HasBookmark() {
			ag.expireByCommit(slot)
		}
	}
}
