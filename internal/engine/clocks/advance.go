package clocks

// When a limit moves, the clocks follow in steps, each to the next time at which something is due.
// A commit can come between two steps. This is necessary because the results of many hours of
// windows fit neither into memory nor into one transaction. The limits are computed anew after each
// step, so the holds put all operators in order.
//
// The same steps come before a record: keyed timers and expiry that its time makes due are done
// first. Periodic timers come after it, as in Kafka Streams.

// A clock with a limit stops for each periodic timer and each look for expired entries, so that
// they do not depend on the moments at which the limit moves. Only if more than exactSteps of them
// are ahead, a step is at least 1/timerSteps of the way.
const exactSteps, timerSteps = 32, 16

// intervalOf returns the shortest time between two runs of an item that comes again and again.
func (ag *agenda) intervalOf(x *Item) int64 {
	if x.kind == Expiry {
		return expiryEvery(ag.sub.Stores[ag.stores.Slot(x.store)])
	}
	every := int64(Never)
	for _, tm := range ag.timers {
		if tm.item == x && !tm.stopped {
			every = min(every, tm.every)
		}
	}
	return every
}

// isDueBy reports whether a record of a time makes a keyed timer or expiry due.
func (ag *agenda) isDueBy(next int64) bool {
	for _, x := range ag.span(KeyedTimers, Expiry) {
		// A record of the largest time reaches Never. An item without work would then seem due.
		if due := x.Due(); due <= x.Time.reach(next) && due != Never && !x.waitsForCalls() {
			return true
		}
	}
	return false
}

// wouldSkipTimer reports whether, with ordering, a record of a time would take the clock of a
// periodic timer past a time at which that is due. The row of a table can, if the other input is a
// repartition topic. Without a step, the timer would fire only once, wherever the limit stands
// (TestRowOfATableLetsAPunctuatorSkipNoTick).
func (ag *agenda) wouldSkipTimer(next int64) bool {
	if !ag.isOrdered {
		return false
	}
	for _, x := range ag.of(PeriodicTimers) {
		due := x.Due()
		// A timer that has not fired yet, or that replaces itself, is due at any time.
		hasFixedTime := due > x.Time.Now() && x.Time.Now() >= 0
		if hasFixedTime && due < x.Time.reach(next) && !x.waitsForCalls() {
			return true
		}
	}
	return false
}

// work says what a step has done. The limits conclude from it whether they are stale.
type work uint8

const (
	movedOperator work = 1 << iota // the clock of an operator has moved
	ranItems                       // the clocks have gone to a time at which something was due
	expired                        // a store has looked for expired entries
)

// step moves the clocks to the next time at which something is due, and does that. If nothing is
// due, it moves them as far as they may go. next is as for Clock.reach.
func (ag *agenda) step(next int64) work {
	at := ag.nextStep(next)
	if at == Never {
		done := ag.moveClocks(Never, -1)
		ag.settle()
		return done | ag.expireBefore(next)
	}
	ag.current.SetWeight(1)
	ag.beginStep()
	done := ag.moveClocks(at, next)
	if !ag.steps.isUnfinished {
		ag.runStreamItems()
		ag.settle()
	}
	return done | ranItems
}

// nextStep returns the first time within the reach of its clock at which an item is due, or Never.
func (ag *agenda) nextStep(next int64) int64 {
	at := int64(Never)
	for _, x := range ag.of(HeldResults) {
		if now, reach := x.Time.Now(), x.Time.reach(-1); reach > now && x.Run != nil {
			// moveClocks runs an operator only if its clock moves, even if it is due already.
			if due := max(x.Due(), now+1); due <= reach {
				at = min(at, due)
			}
		}
	}
	for _, x := range ag.onStream() {
		if due, reach := ag.stepOf(x, next); due < at && !ag.joinsLeap(x, due, reach, next) {
			at = due
		}
	}
	return at
}

// stepOf returns the time of the step that a timer or an expiry asks for, or Never, and how far its
// clock may go.
func (ag *agenda) stepOf(x *Item, next int64) (due, reach int64) {
	o := x.Time
	due, reach = x.Due(), o.reach(-1)
	if ag.isOrdered { // else a record of another input would take the clock past the due time
		reach = o.reach(next)
	}
	switch {
	case x.kind == KeyedTimers:
		reach = o.reach(next)
	case due < x.nextStep:
		// A timer that replaces itself is always due, and would run for ever at one time
		// (TestTimerThatReplacesItselfWaitsForItsClock).
		due = max(x.nextStep, reach)
	case x.kind == Expiry && o.link.plan.KeepsOrder && o.nudged <= o.Now() && !ag.keepsTimes(x):
		// See expireBefore. With ordering, it would give deletes the time of a record whose place has
		// not led the clock there (TestDeleteOfAnExpiredRowHasTheSameTimeBeforeATombstone).
		return Never, reach
	case o.Now() < 0: // the clock has no time yet, and the steps would begin in 1970
		due = max(due, reach)
	case ag.isOrdered,
		!o.link.plan.KeepsOrder && o.nudged <= o.Now(): // the clock follows its limit, and no nudge
		// A timer makes up for all missed times with one call. After a record with a wrong event
		// time, there may be years of them. So the clock gets there in few steps
		// (TestTimersMakeUpForYearsInFewCalls).
		if (reach-due)/exactSteps > ag.intervalOf(x) && !ag.keepsTimes(x) {
			due = max(due, o.Now()+(reach-o.Now())/timerSteps)
		}
	default:
		due = max(due, reach)
	}
	if due > reach || x.waitsForCalls() {
		return Never, reach
	}
	return due, reach
}

// joinsLeap reports whether an item runs in the later step of another one, which has far to go and
// whose hold stops its clock. If it cut that step short, the other would never leap
// (TestChainedTablesWithATTLPassYearsInFewSteps).
func (ag *agenda) joinsLeap(x *Item, due, reach, next int64) bool {
	if x.kind == KeyedTimers || ag.keepsTimes(x) {
		return false
	}
	for _, y := range ag.span(Expiry, PeriodicTimers) {
		if y.Hold == nil || y.Due() != reach {
			continue
		}
		to, goal := ag.stepOf(y, next)
		leaps := to > reach && to != Never && (goal-reach)/exactSteps > ag.intervalOf(y)
		if !leaps {
			continue
		}
		// An item with few runs on that way keeps their times. A slow timer downstream of a fast one
		// would lose calls otherwise (TestTimerBehindALeapKeepsItsCalls).
		if due == reach || (goal-due)/exactSteps > ag.intervalOf(x) {
			return true
		}
	}
	return false
}

// moveClocks moves all clocks up to a time as far as they may go, and runs the operators for which
// that makes something due, until the step ends.
func (ag *agenda) moveClocks(at, next int64) (done work) {
	for _, x := range ag.of(HeldResults) {
		o := x.Time
		hasMoved := o.moveTo(min(at, o.reach(-1), x.endOfStep()))
		if !hasMoved {
			continue
		}
		done = movedOperator
		ag.noteChange()
		if at == Never || x.Run == nil {
			continue
		}
		if x.movesInSteps() {
			ag.moveTTLClocks(at)
		}
		ag.current.BeginTimer(o.Now())
		x.run()
		if ag.steps.isUnfinished {
			return done
		}
	}
	for _, c := range ag.taskClocks {
		hasMoved := c.moveTo(min(at, c.reach(next)))
		ag.noteChangeIf(hasMoved)
	}
	if to := min(at, max(ag.newest, next, *ag.nudged), *ag.leastLimit); to > ag.streamTime {
		ag.streamTime = to
		ag.noteChange()
	}
	return done
}

// expireBefore removes the entries that a record of a time lets expire. It moves only the clocks of
// those stores.
func (ag *agenda) expireBefore(next int64) (done work) {
	for _, x := range ag.of(Expiry) {
		// The reach can be Never, as in isDueBy.
		if reach := x.Time.reach(next); x.Due() <= reach && x.Due() != Never && !x.waitsForCalls() {
			x.Time.moveTo(reach)
			done = expired
		}
	}
	if done == expired {
		ag.noteChange()
		ag.beginStep()
		ag.runItems(ag.of(Expiry), 0)
		ag.settle()
	}
	return done
}

// runDue is called if the retention of a store is shorter than before. It lets operators send the
// results that are due at once for this reason. The entries of these results expire only after the
// commit.
func (ag *agenda) runDue() {
	for _, p := range ag.of(HeldResults) {
		if now := p.Time.Now(); p.Run != nil && now >= 0 && p.Due() <= now {
			ag.noteChange()
			ag.current.BeginTimer(now)
			p.Run(ag.current.Rec())
		}
	}
}

// keepsTimes reports whether a periodic item runs at its next time, however far its clock must go.
// How far that is depends on the other keys of the task, so a leap would make the times of results
// depend on the partitions (TestDeleteOfAnExpiredRowHasTheSameTimeAfterAnyGap). All entries of a
// store expire within exactSteps looks after a record.
func (ag *agenda) keepsTimes(x *Item) bool {
	return ag.isOrdered && x.runs < exactSteps && !ag.isSilent(x) && ag.pendingAt(x) != Never
}

// countRunsAnew is called for each record with ordering: see keepsTimes.
func (ag *agenda) countRunsAnew() {
	for _, x := range ag.span(Expiry, PeriodicTimers) {
		x.runs = 0
	}
}

// IsFlushed reports whether the item must send all that it holds.
func (w *Item) IsFlushed() bool { return w.CanFlush && w.agenda.halt.flushes }

func (ag *agenda) nextToFlush() *Item {
	for _, x := range ag.of(HeldResults) {
		if x.IsFlushed() && x.Hold() != Never {
			return x
		}
	}
	return nil
}

// flush does one step for Stop.Flushes, and reports whether there was one.
func (ag *agenda) flush() bool {
	x := ag.nextToFlush()
	if x != nil {
		ag.beginStep()
		ag.current.BeginTimer(max(x.Time.Now(), 0))
		ag.noteChange()
		x.run()
	}
	return x != nil
}
