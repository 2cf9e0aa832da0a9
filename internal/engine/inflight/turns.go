package inflight

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// Turns decides who waits for the calls. Three kinds of work begin calls, and may have to wait for
// those in flight: records, timers of the wall clock, and clocks that advance while idle. If one of
// them always went first, its new calls could keep the others waiting for ever. So they take turns.
//
// processed is always the number of records that the task has taken.
type Turns struct {
	calls *Calls

	isRecordWaiting bool  // the next record waited for calls when the task last looked
	full            *Call // the operator that had no room then, or nil
	isClockWaiting  bool  // see SetClockWaiting

	// How many records the task had taken at the last run of timers on the wall clock, and when it
	// last advanced an idle clock.
	processedAtWall, processedAtAdvance int64
}

// HasRoom reports whether all operators can take a record. The task calls it before it chooses one.
func (t *Turns) HasRoom() bool {
	t.full = t.calls.full()
	t.isRecordWaiting = t.full != nil && t.calls.config.Queues.HasRecords()
	return t.full == nil
}

// SetRecordWaiting says whether the record that the task has chosen waits for calls.
func (t *Turns) SetRecordWaiting(is bool) { t.isRecordWaiting = is }

// SetClockWaiting says whether an idle clock cannot advance until the calls have ended.
func (t *Turns) SetClockWaiting(is bool) { t.isClockWaiting = is }

// NoteWallTimers is called when timers of the wall clock have their turn.
func (t *Turns) NoteWallTimers(processed int64) { t.processedAtWall = processed }

// NoteAdvance is called when an idle clock has its turn.
func (t *Turns) NoteAdvance(processed int64) { t.processedAtAdvance = processed }

// MustRecordWait reports whether the next record of an input must wait for results. isNewest says
// that its event time is later than that of all records so far.
func (t *Turns) MustRecordWait(input int, isNewest bool, processed int64) bool {
	s := t.calls
	source, key := s.config.Sub.Inputs[input].Node, s.config.Queues.Head(input).Key
	// The record could reach a topic before the result for an earlier record of its key.
	hasOwnKey := func(c *Call) bool { return slices.Contains(c.keyRivals, source) && c.caller.HasKey(key) }
	if key != nil && s.find(hasOwnKey) != nil {
		return true
	}
	// The newest record moves the clocks itself, so it need not leave its turn to them.
	isTurnOfClock := t.isClockWaiting && !isNewest && t.processedAtAdvance != processed
	isStuck := func(c *Call) bool { return c.owesState() && c.caller.IsStuck() }
	if isTurnOfClock && s.find(isStuck) == nil && s.OweState() {
		return true
	}
	return s.find(func(c *Call) bool { return c.rivals[source] && !c.IsEmpty() }) != nil
}

// MustWallTimersWait reports whether timers of the wall clock must leave the next turn to a record
// that waits for calls. hasTimerBefore reports whether such a timer is pending upstream of a node.
func (t *Turns) MustWallTimersWait(processed int64, hasTimerBefore func(*graph.Node) bool) bool {
	hasHadLastTurn := t.processedAtWall == processed
	if !t.isRecordWaiting || !hasHadLastTurn {
		return false
	}
	return t.calls.find(func(c *Call) bool { return t.mayLetRecordIn(c) && hasTimerBefore(c.node) }) != nil
}

// mayLetRecordIn reports whether the waiting record gets its turn soon if an operator begins no new
// calls. During an outage it would not, and the timers would stop for nothing.
func (t *Turns) mayLetRecordIn(c *Call) bool {
	canEndSoon := c.owesState() && !c.caller.IsStuck()
	hasJustEnded := c.FeedsState() && !t.calls.AreInFlight()
	canMakeRoom := c == t.full && !c.caller.IsStuck()
	return canEndSoon || hasJustEnded || canMakeRoom
}
