package clocks

import "github.com/kolkstreams/kolk/internal/engine/inflight"

// These methods are the steps of engine.Task.Process, in its order. Each that returns true has done
// some work, and the task then returns to its driver, which may commit.

// MustContinue reports whether Continue has something to do.
func (cs *Clocks) MustContinue() bool { return cs.agenda.steps.isUnfinished || cs.limits.hasToFollow() }

// Continue does the next step of unfinished work, or follows a watermark that has moved.
func (cs *Clocks) Continue() {
	if !cs.agenda.steps.isUnfinished {
		cs.follow()
		return
	}
	hasReachedTimers := cs.agenda.resume()
	if hasReachedTimers { // the clocks may go further now, which the steps have put off
		cs.limits.staleIf(cs.limits.hasPlannedLimits || cs.goals.mayHaveNudge)
	}
}

// follow does one step without a record. If there was one, another may follow.
func (cs *Clocks) follow() {
	hasNewWatermarks := cs.limits.takeSurveys()
	if hasNewWatermarks {
		cs.goals.lookForNudge(true)
	}
	cs.limits.computeLimits()
	cs.goals.leadAfterNudges()
	hasStepped := cs.limits.advance(-1) || cs.agenda.flush() || cs.goals.followRound() || cs.goals.nudge()
	cs.limits.setStale(hasStepped)
}

// SendResult lets an operator that inflight.Calls.Ready has returned send a result.
func (cs *Clocks) SendResult(c *inflight.Call) {
	cs.calls.Continue(c)
	cs.agenda.settle()
	hasEndedHold := c.FeedsState() && c.IsEmpty()
	cs.limits.setStale(cs.limits.followsHolds || len(cs.limits.afterCalls) > 0 || hasEndedHold)
	if c.IsEmpty() { // a nudge may have waited for the calls
		cs.goals.lookForNudge(true)
	}
}

// IsDue reports whether a keyed timer or an expiry is due without a further record.
func (cs *Clocks) IsDue() bool { return cs.agenda.isDueBy(-1) }

// RunDue does one step for IsDue.
func (cs *Clocks) RunDue() bool {
	return cs.limits.looksAhead && cs.agenda.isDueBy(-1) && cs.limits.advance(-1)
}

// HasOldHolds reports whether FollowAtRest has something to do, beyond MustContinue.
func (cs *Clocks) HasOldHolds() bool { return cs.limits.staleness.hasOldHolds }

// FollowAtRest is called if the task can take no record. The holds that records have moved count
// only now, so that a backlog does not compute the limits for each record. See
// TestLimitFollowsAHoldWithoutAnotherRecord.
func (cs *Clocks) FollowAtRest() bool {
	isNeeded := cs.limits.staleness.hasOldHolds || cs.limits.hasToFollow()
	if isNeeded {
		cs.follow()
	}
	return isNeeded
}

// Obstacle says why the head of an input must wait.
type Obstacle uint8

// The obstacles.
const (
	NoObstacle  Obstacle = iota
	CallsFirst           // it would overtake the results of calls
	TooFarAhead          // the task is far ahead of the slowest source
)

// Obstacle returns why the decoded head of an input must wait.
func (cs *Clocks) Obstacle(input int) Obstacle {
	switch {
	case len(cs.calls.All()) > 0 && cs.agenda.overtakesCalls(input):
		return CallsFirst
	case cs.queues.IsTooFarAhead(input):
		return TooFarAhead
	}
	return NoObstacle
}

// Before does one step of what must come before the head of an input.
func (cs *Clocks) Before(input int) bool {
	if cs.isOrdered && cs.goals.advanceToPlace(input) {
		return true
	}
	return cs.limits.looksAhead && cs.limits.advanceBefore(cs.sources.headTime(input))
}

// Take takes the head of an input from the queues, and moves the task's clocks to its time. The
// operators move their own when they get it. tombstone.go has the exception.
func (cs *Clocks) Take(input int) {
	cs.agenda.beginStep()
	if cs.isOrdered {
		cs.places.beginPlace(input)
		cs.agenda.countRunsAnew()
	}
	isOutOfOrder := cs.queues.Take(input, *cs.agenda.nudged)
	if isOutOfOrder {
		cs.places.noteDisorder()
	}
	time := cs.queues.HeadTime(input)
	cs.limits.noteLag(input, time.At)
	cs.sources.noteTaken(input, time.At, time.HasOtherClock)
	cs.agenda.noteOldest(time.At)
	cs.agenda.take(cs.sources.headTime(input))
	if time.HasOtherClock && cs.isOrdered {
		cs.agenda.limitOperators(cs.sources.takeEstimate(input))
		cs.agenda.shifts.beginTombstone(time.At)
	}
}

// After does what the record has made due, when the operators have had it.
func (cs *Clocks) After() {
	cs.agenda.limitOperators(Never)
	cs.agenda.runStreamItems()
	cs.agenda.settle()
	cs.limits.noteMovedHolds()
}

// NextWall returns when the next timer of the wall clock is due, in ms, or Never. wall is the
// present time. If the clock was set back, each timer is due after one interval at the latest.
func (cs *Clocks) NextWall(wall int64) int64 { return cs.agenda.nextWall(wall) }

// Punctuate fires the timers that are due by the wall clock. Call it if NextWall has come.
func (cs *Clocks) Punctuate(wall int64) {
	cs.agenda.beginStep()
	cs.calls.Turns().NoteWallTimers(cs.current.Processed())
	cs.agenda.runItems(cs.agenda.wallItems(), wall)
	cs.limits.staleIf(cs.limits.followsHolds)
}

// Correct runs a change of rows from outside, and all that follows from it, in one step.
func (cs *Clocks) Correct(change func() error) error {
	cs.limits.noteMovedHolds() // the rows may be what an operator holds
	return cs.agenda.inOneStep(change)
}
