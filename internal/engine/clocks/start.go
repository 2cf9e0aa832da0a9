package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// A new owner takes its clocks from the committed offsets, one input after the other. Each time
// only rises, so the order of the inputs does not matter.

// startTimes takes the stream time from an input's offset, before carried.Facts.Start. newest is
// the time of the records before it.
func (ag *agenda) startTimes(input int, m *meta.Meta, newest int64) {
	ag.newest = max(ag.newest, newest)
	ag.streamTime = max(ag.streamTime, m.ResumedTime())
	for slot := range ag.sub.Stores {
		if ag.sub.Inputs[input].Feeds(slot) {
			ag.keepExpired(slot, ag.carried.PartOf(slot, m))
		}
	}
}

// startClocks completes the clocks that carried.Facts.Start has read. hasBegun says that the task
// has run already, so that its own commits are newer than those of a former input.
func (ag *agenda) startClocks(input int, m *meta.Meta, hasBegun bool) {
	past := ag.carried.Past()
	for slot, r := range ag.restored {
		if former := past.Former(slot); former != nil {
			ag.carried.Inherit(slot)
			ag.keepExpired(slot, former)
			if !hasBegun {
				// The former task may have died between two steps. Final would then repeat results
				// (TestNewReaderFinishesTheStepsOfTheFormerTask).
				ag.stores.Expiry(slot).InheritBookmark()
			}
		} else if past.HasLostClocks(slot) {
			// Without its clocks, Final would send windows twice, and Sequence and Deduplicate
			// would accept late records (TestClocksAreRebuiltStoreByStore).
			ag.rebuildClocks(slot)
		}
		if m.Foreign && r.time != nil {
			// If Kafka Streams crashed under at-least-once, the changelog may be ahead of the
			// committed offset. The partition time is not, so the operator's time must not pass it.
			*r.time.now = max(*r.time.now, min(ag.stores.NewestRestored(slot), m.PartitionTime))
		}
	}
	for _, o := range ag.times {
		*o.received = max(min(*o.received, m.InOrderUntil()), *o.now)
	}
	ag.inheritClocks(input)
}

// readTaskClocks completes the clocks of processors and stores, when the marks are read.
func (ag *agenda) readTaskClocks(m *meta.Meta) {
	for _, c := range ag.taskClocks {
		if c.latest != nil && *c.latest > meta.LatestAllowed(ag.env.Wall(), ag.env.MaxAhead) {
			// The time is from before MaxAhead was set. A time of the future that MaxAhead allows
			// must stay, or due results would wait (TestTimeThatMaxAheadAllowsCountsAfterARestart).
			*c.latest = -1
		}
		if !ag.setsBack {
			ag.setsBack = c.setBack != nil && *c.setBack >= 0
		}
		*c.now = max(*c.now, m.TimeOf(c.link.name))
	}
	if !m.HasMarks() {
		// The task's stream time may be that of another input's offset, and nudged past all
		// records. If it counted as read, commits would leave it out, and the next owner's clocks
		// would go back (TestNudgedClockOutlivesADeployThatAddsAnInput).
		ag.newest, ag.formerHold = max(ag.newest, m.ResumedTime()), min(ag.formerHold, m.FormerHold())
	}
}

// inheritClocks sets the clocks that have moved here with a new repartition topic: see
// engine.Env.Former. Otherwise expired rows would be deleted with the time of the next record
// (TestRowExpiresOnTimeWhenADeployAddsARepartition).
func (ag *agenda) inheritClocks(input int) {
	for _, c := range ag.taskClocks {
		if at, ok := ag.carried.Past().MovedClock(c.link.name, ag.sub.Inputs[input].Topic); ok {
			*c.now = max(*c.now, at)
		}
	}
}

// inheritSteps goes on with the results that a former task has left between two steps. They would
// otherwise wait until their clock moves again. The former input may have committed since, without
// its meta.Step, so only the stores tell.
func (ag *agenda) inheritSteps() {
	if ag.steps.isUnfinished || !slices.ContainsFunc(ag.of(HeldResults), ag.hasInheritedWork) {
		return
	}
	ag.steps.stepMark = stepMark{isUnfinished: true, input: -1}
	ag.committed.steps = ag.steps.stepMark
	ag.yieldAll()
}

func (ag *agenda) hasInheritedWork(w *Item) bool {
	slot, _ := carried.StoreOf(ag.sub, w.Time.name)
	staysOverdue := w.Overdue != nil // also when no step is left
	if slot < 0 || w.Run == nil || staysOverdue {
		return false
	}
	// A restore in the middle of a deploy commits the bookmark in place of the task
	// (TestRestoreInTheMiddleOfADeployFinishesFinal).
	past := ag.carried.Past()
	isInherited := past.Former(slot) != nil || past.Bookmark(slot).At >= 0
	return isInherited && w.Due() <= w.Time.Now()
}

// rebuildClocks sets the clocks of a store's operator by the newest restored record.
func (ag *agenda) rebuildClocks(slot int) {
	o, newest := ag.writers[slot], ag.stores.NewestRestored(slot)
	// The changelog of a suppression has wall clock times, which would close all of its windows.
	if o == nil || ag.sub.Stores[slot].Layout.HasWallTimes {
		return
	}
	at := min(newest, ag.carried.Past().Watermark()) // results after the watermark were not sent yet
	*o.now = max(*o.now, at)
	if ag.hasPlannedLimits {
		*o.received, ag.newest = max(*o.received, newest), max(ag.newest, newest)
		ag.streamTime = max(ag.streamTime, at)
	}
	if key := meta.OperatorClock(ag.sub.Stores[slot].Name); ag.carried.HasClock(key) {
		sent := ag.carried.Clock(key)
		*sent = max(*sent, at-ag.restored[slot].delay)
	}
}
