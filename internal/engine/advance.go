package engine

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
func (t *Task) intervalOf(x *Item) int64 {
	if x.kind == Expiry {
		return expiryEvery(t.Sub.Stores[t.stores.Slot(x.store)])
	}
	every := int64(Never)
	for _, tm := range t.timers {
		if tm.item == x && !tm.stopped {
			every = min(every, tm.every)
		}
	}
	return every
}

// follow does one step without a record.
func (t *Task) follow() {
	t.takeSurveys()
	t.computeLimits()
	t.leadAfterNudges()
	t.limits.isStale = t.step(-1) || t.flush() || t.followRound() || t.nudge() || t.endOvertaking()
}

// followAtRest is follow for a task that can take no record. It reports whether that was needed.
func (t *Task) followAtRest() bool {
	isNeeded := t.limits.hasOldHolds || t.hasToFollow()
	if isNeeded {
		t.follow()
	}
	return isNeeded
}

// stepBefore does one step that must come before a record of a time, and reports whether there was
// one.
func (t *Task) stepBefore(next int64) bool {
	if t.limits.followsRecords {
		t.computeLimits()
	} else if !t.isDueBy(next) && !t.wouldSkipTimer(next) {
		return false
	}
	return t.step(next)
}

// isDueBy reports whether a record of a time makes a keyed timer or expiry due.
func (t *Task) isDueBy(next int64) bool {
	for _, x := range t.agenda.span(KeyedTimers, Expiry) {
		if due := x.Due(); due <= x.Time.reach(next) && due != Never && !x.waitsForCalls() {
			return true
		}
	}
	return false
}

// wouldSkipTimer reports whether, with Ordered, a record of a time would take the clock of a
// periodic timer past a time at which that is due. The row of a table can, if the other input is a
// repartition topic. Without a step, the timer would fire only once, wherever the limit stands.
func (t *Task) wouldSkipTimer(next int64) bool {
	if t.order == nil {
		return false
	}
	for _, x := range t.agenda.of(PeriodicTimers) {
		due := x.Due()
		// A timer that has not fired yet, or that replaces itself, is due at any time.
		hasFixedTime := due > x.Time.Now() && x.Time.Now() >= 0
		if hasFixedTime && due < x.Time.reach(next) && !x.waitsForCalls() {
			return true
		}
	}
	return false
}

// step moves the clocks to the next time at which something is due, does that, and returns true. If
// nothing is due, it moves them as far as they may go. next is as for OperatorTime.reach.
func (t *Task) step(next int64) bool {
	at := t.nextStep(next)
	if at == Never {
		t.moveClocks(Never, -1)
		t.settle()
		return t.expireBefore(next)
	}
	t.current.SetWeight(1)
	t.beginStep()
	if t.moveClocks(at, next); !t.steps.isUnfinished {
		t.runStreamItems()
		t.settle()
	}
	t.limits.isStale = t.limits.isStale || t.limits.followsHolds || t.hasLimits() && next < 0
	return true
}

// nextStep returns the first time within the reach of its clock at which an item is due, or Never.
func (t *Task) nextStep(next int64) int64 {
	at := int64(Never)
	for _, x := range t.agenda.of(HeldResults) {
		if now, reach := x.Time.Now(), x.Time.reach(-1); reach > now && x.Run != nil {
			if due := max(x.Due(), now+1); due <= reach {
				at = min(at, due)
			}
		}
	}
	for _, x := range t.agenda.onStream() {
		if due, reach := t.stepOf(x, next); due < at && !t.joinsLeap(x, due, reach, next) {
			at = due
		}
	}
	return at
}

// stepOf returns the time of the step that a timer or an expiry asks for, or Never, and how far its
// clock may go.
func (t *Task) stepOf(x *Item, next int64) (due, reach int64) {
	o := x.Time
	due, reach = x.Due(), o.reach(-1)
	if t.order != nil { // else a record of another input would take the clock past the due time
		reach = o.reach(next)
	}
	switch {
	case x.kind == KeyedTimers:
		reach = o.reach(next)
	case due < x.nextStep:
		due = max(x.nextStep, reach)
	case x.kind == Expiry && o.gate.KeepsOrder && o.nudged <= o.Now():
		return Never, reach // see expireBefore
	case o.Now() >= 0 && (t.order != nil || !o.gate.KeepsOrder && o.nudged <= o.Now()):
		// A timer makes up for all missed times with one call. After a record with a wrong event
		// time, there may be years of them. So the clock gets there in few steps.
		if (reach-due)/exactSteps > t.intervalOf(x) && !t.keepsTimes(x) {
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
// whose hold stops its clock. If it cut that step short, the other would never leap. An item with
// few runs on that way keeps their times.
func (t *Task) joinsLeap(x *Item, due, reach, next int64) bool {
	if x.kind == KeyedTimers || t.keepsTimes(x) {
		return false
	}
	for _, y := range t.agenda.span(Expiry, PeriodicTimers) {
		if y.Hold == nil || y.Due() != reach {
			continue
		}
		to, goal := t.stepOf(y, next)
		if to > reach && to != Never && (goal-reach)/exactSteps > t.intervalOf(y) &&
			(due == reach || (goal-due)/exactSteps > t.intervalOf(x)) {
			return true
		}
	}
	return false
}

// moveClocks moves all clocks up to a time as far as they may go, and runs the operators for which
// that makes something due, until the step ends.
func (t *Task) moveClocks(at, next int64) {
	for _, x := range t.agenda.of(HeldResults) {
		o := x.Time
		if !o.moveTo(min(at, o.reach(-1), x.endOfStep())) {
			continue
		}
		// The hold of sliced windows moves with their clock, even if nothing is due.
		t.limits.hasOldHolds = t.limits.followsHolds
		if t.hasUncommitted = true; at != Never && x.Run != nil {
			t.current.BeginTimer(o.Now())
			if x.run(); t.steps.isUnfinished {
				return
			}
		}
	}
	for _, c := range t.taskClocks {
		t.hasUncommitted = c.moveTo(min(at, c.reach(next))) || t.hasUncommitted
	}
	if to := min(at, max(t.newest, next, *t.nudged), t.limits.least); to > t.streamTime {
		t.streamTime, t.hasUncommitted = to, true
	}
}

// expireBefore removes the entries that a record of a time lets expire, and reports whether it had
// to look for any. It moves only the clocks of those stores.
func (t *Task) expireBefore(next int64) (did bool) {
	for _, x := range t.agenda.of(Expiry) {
		if reach := x.Time.reach(next); x.Due() <= reach && x.Due() != Never && !x.waitsForCalls() {
			x.Time.moveTo(reach)
			did, t.hasUncommitted = true, true
		}
	}
	if did {
		t.beginStep()
		t.runItems(t.agenda.of(Expiry), 0)
		t.settle()
		t.limits.isStale = t.limits.isStale || t.limits.followsHolds && next < 0
		// The record may not follow at once: it waits if the deletes have started calls.
		t.limits.hasOldHolds = t.limits.followsHolds
	}
	return did
}

// mostFlushSteps is how many steps may follow from what operators send at a commit, before it goes
// on.
const mostFlushSteps = 64

// flushOperators lets operators send what they hold until a commit. That ends their holds, and what
// is due then belongs to the same commit.
func (t *Task) flushOperators() {
	for left := mostFlushSteps; ; {
		for _, f := range t.beforeCommit {
			t.current.BeginTimer(max(t.streamTime, 0))
			f()
		}
		if len(t.beforeCommit) == 0 || !t.limits.followsHolds || t.calls.IsBlocked() {
			return
		}
		before := left
		for ; left > 0 && !t.steps.isUnfinished; left-- {
			if t.computeLimits(); !t.step(-1) {
				break
			}
		}
		t.limits.isStale = t.limits.isStale || left == 0
		if left == before {
			return
		}
	}
}
