package clocks

import "github.com/kolkstreams/kolk/internal/state/span"

// saveIdleEvery is how often idle time is committed while something waits for it, in ms.
const saveIdleEvery = 10_000

// nudging decides when one clock is nudged, and how far. It knows no task: its methods take plain
// values. Its times are in ms.
type nudging struct {
	seen        int64 // gate.movedTo when the task last looked
	movedAt     int64 // when that was new, on the clock of Process
	isStalled   bool  // it was stalled when the last survey was asked for
	newest      int64 // of the lenders, with those of the clocks downstream
	sources     int64 // newest without idle time
	surveyEvery int64 // the time between two surveys, which grows while sources stays
	ceiling     int64 // no nudge goes further: see decide
	idleAt      int64 // when the idle time brings newest to the next due time; Never if it does not run
	// idleFrom is sources, when that and the idle time had last reached the clock. It is committed.
	idleFrom *int64
	// idleTo is how far idle time has come since, at most saveIdleEvery ago. It is committed.
	idleTo *int64
	// anchor is the time from which idle time counts at least. A restart, a move or an outage thus
	// loses little more than the time in which the task did not run. It ends with a record that is
	// newer than idleFrom.
	anchor       int64
	hasDecided   bool  // see noteStart
	goal, atMost int64 // see Goal.AtLeast and AtMost; -1 and Never if there is none
}

func (n *nudging) reset() {
	n.seen, n.isStalled, n.idleAt, n.surveyEvery = -2, false, Never, surveyForNudge
}

// newNudging takes the variables that are committed.
func newNudging(idleFrom, idleTo *int64) nudging {
	n := nudging{idleFrom: idleFrom, idleTo: idleTo, anchor: -1, goal: -1, atMost: Never}
	n.reset()
	return n
}

// noteStart takes the committed time of the clock, when an input starts or starts again.
func (n *nudging) noteStart(clock int64) {
	// Driver.Abort of topologytest starts a task again. The idle time outlives that, and the clock
	// has it already, so it would count twice. See TestCloseIdleCountsOnceOverAnAbort.
	if !n.hasDecided {
		n.anchor = clock
	}
}

// noteMove takes how far records have moved the clock by now, and reports whether that is new.
func (n *nudging) noteMove(to, now int64) (hasMoved bool) {
	// postponeGates adds a whole pause, also if the last move was within it.
	n.movedAt = min(n.movedAt, now)
	if to <= n.seen {
		return false
	}
	n.reset()
	n.seen, n.movedAt = to, now
	return true
}

// noteNudge keeps a nudge of an operator's clock from counting as a record.
func (n *nudging) noteNudge(to int64) { n.seen = max(n.seen, to) }

// nudgeFacts are what a task and a survey say about a clock for which something waits, in ms.
type nudgeFacts struct {
	now         int64         // when the survey was asked for, on the clock of Process
	clock, due  int64         // the time of the clock, and its next due time
	sources     idleWatermark // the newest time of its lenders
	idle        int64         // for how long all lenders have been idle; negative if one is not
	ceiling     int64         // see goals.ceilingOf
	wallCeiling int64         // see limits.wallCeilingOf
	lag         int64         // see clockLag
	read        int64         // the newest time that the task has read

	closeIdle, stallTimeout  int64
	followsRegroup, isPaused bool
}

// decide returns the time that sources at their ends take for a nudge, or -1 if the clock gets
// none. mustCommit is set if a committed variable has changed.
func (n *nudging) decide(f nudgeFacts) (at idleWatermark, mustCommit bool) {
	n.surveyEvery = min(2*n.surveyEvery, surveyForIdleSources)
	if f.sources.own != n.sources || !n.isStalled {
		n.surveyEvery = surveyForNudge
	}
	n.sources, n.ceiling, n.hasDecided = f.sources.own, f.ceiling, true
	n.moveAnchor(f)
	n.planIdle(f)

	at = f.sources
	if n.idleAt != Never && f.idle >= f.closeIdle {
		withIdle := func(from int64) int64 { return span.Add(max(from, n.anchor), f.idle) }
		n.ceiling = withIdle(n.ceiling) // else CloseIdle could close no window past the ceiling
		at = idleWatermark{withIdle(at.own), withIdle(at.remote)}
		mustCommit = n.saveIdle(f, at.own)
	} else if f.lag > 0 {
		// The lag was measured against the record before, so it may be somewhat larger. Idle time
		// shortens it, or the last result would never come.
		margin := min(f.lag, leastStallTimeout)
		back := f.lag + margin - max(f.idle, 0)
		if back > 0 {
			n.ceiling = min(n.ceiling, min(n.sources, f.wallCeiling)-back)
		}
	}
	n.ceiling = min(n.ceiling, f.wallCeiling)
	// A Regroup takes the watermark to the end of the next window, which no record may have
	// reached. Other clocks have no such ceiling: it would hold back results that a timer of
	// another task has made due.
	if f.followsRegroup {
		n.ceiling = min(n.ceiling, max(at.own, f.read))
	}

	// A clock that records still move needs no nudge, and one could make the next records late.
	stillFor := f.now - n.movedAt
	n.isStalled = !f.isPaused && stillFor >= f.stallTimeout
	if !n.isStalled {
		return idleWatermark{-1, -1}, mustCommit
	}
	n.newest = at.own
	return at, mustCommit
}

// moveAnchor keeps the idle time that has counted so far, until a newer record comes.
func (n *nudging) moveAnchor(f nudgeFacts) {
	switch {
	case n.sources > *n.idleFrom:
		n.anchor = -1
	case n.sources == *n.idleFrom && f.idle >= 0:
		// The present idle time may have begun under the previous owner, and must not count twice.
		n.anchor = max(n.anchor, max(f.clock, *n.idleTo)-f.idle)
	}
}

// planIdle notes when the idle time can reach the next due time.
func (n *nudging) planIdle(f nudgeFacts) {
	n.idleAt = Never
	base := max(min(n.sources, n.ceiling), n.anchor)
	if f.closeIdle > 0 && f.idle >= 0 && base >= 0 {
		n.idleAt = span.Add(f.now-f.idle, max(f.due-base, f.closeIdle))
	}
}

// saveIdle notes for the next owner that idle time has brought the sources to a time. It reports
// whether that needs a commit.
func (n *nudging) saveIdle(f nudgeFacts, reached int64) (hasChanged bool) {
	// A clock that is further ahead has the idle time after an earlier record.
	if reached < f.clock {
		return false
	}
	if *n.idleFrom != n.sources {
		*n.idleFrom, *n.idleTo, hasChanged = n.sources, -1, true
	}
	// The time of a pause is taken off only at its end. See TestIdleTimeOfAPauseIsNotCommitted.
	to := min(reached, n.ceiling)
	if !f.isPaused && f.idle >= saveIdleEvery && to-saveIdleEvery >= *n.idleTo {
		*n.idleTo, hasChanged = to, true
	}
	return hasChanged
}

// nextSurvey returns when the clock needs a survey, if the last one was at the time asked. idleAt
// is when a stall or CloseIdle may next move the clock, or Never.
func (n *nudging) nextSurvey(asked, stallTimeout, closeIdle int64) (askAt, idleAt int64) {
	stalledAt := n.movedAt + stallTimeout
	if closeIdle <= 0 {
		askAt = max(asked+n.surveyEvery, stalledAt)
		if stalledAt <= asked { // that survey has found it stalled already
			return askAt, Never
		}
		return askAt, stalledAt
	}
	// Only surveys tell since when the sources of other tasks are idle.
	askAt, idleAt = asked+min(surveyForNudge, closeIdle), max(n.idleAt, stalledAt)
	if idleAt > asked { // a time that has passed would make the task ask without a break
		askAt = min(askAt, idleAt)
	}
	return askAt, idleAt
}
