package clocks

import "github.com/kolkstreams/kolk/internal/engine/progress"

// Needs returns when the clocks and the queues want a survey. Call it often: it also notes since
// when clocks and inputs stall.
func (cs *Clocks) Needs(now int64) Needs {
	n := NoNeeds()
	cs.agenda.endEmptyHolds()
	cs.limits.noteMoves(now)
	cs.queues.NoteWall(now, cs.env.Wall())
	cs.queues.NoteQuiet(now)
	n.StopsRecords = cs.queues.NeedsEnds(now)
	n.Ends.IsUrgent = n.StopsRecords
	// This begins the round. Without one, a task that needs a new limit too would wait for ever.
	// See TestStreamThatIsAheadStillAsksForItsRows.
	round := cs.queues.RowRound()
	n.Survey.IsUrgent = cs.queues.NeedsAheadLimit() || round != nil || cs.limits.returnBarriers() != nil
	n.Survey.IsUrgent = n.Survey.IsUrgent || cs.goals.ending.round != nil
	if cs.isOrdered {
		cs.limits.needsOfOrder(now, &n)
	}
	for _, g := range cs.limits.active {
		cs.limits.needsOfLimit(g, &n)
	}
	for _, x := range cs.agenda.items {
		if x.Time != nil {
			cs.goals.needsOfNudge(x, &n)
		}
	}
	cs.limits.needsOfBacklog(&n)
	for x := range cs.agenda.sorters {
		cs.limits.needsOfRelease(x, now, &n)
	}
	return n
}

// NoNeeds returns the Needs of a task that wants no survey.
func NoNeeds() Needs { return Needs{Survey: Need{At: Never}, Ends: Need{At: Never}, IdleAt: Never} }

// MayNeedSurveys reports whether Needs can have anything. If not, the task need not call it.
func (cs *Clocks) MayNeedSurveys() bool { return cs.limits.mayAsk() }

// Question returns the question for a survey that the driver asks for next. Call Needs before.
func (cs *Clocks) Question(now int64) *Question { return cs.limits.question(now) }

// Answer takes the survey for a question, and reports whether it has anything new.
func (cs *Clocks) Answer(q *Question, s *progress.Survey) bool {
	hasPermits := cs.queues.Answer(q.queues, s)
	hasEndedHold := cs.limits.noteSurvey(q, s)
	cs.agenda.backlog.pass(cs.limits.host, q.backlog, s)

	next := make([]pendingWatermarks, len(cs.sub.Inputs))
	for _, g := range cs.limits.gates {
		if g.isCoveredBy(s) {
			nudge := cs.goals.idleWatermarkForNudge(g, q, s)
			cs.limits.deriveWatermarks(g, q, s, nudge, next)
		}
	}
	hasWatermarks := cs.limits.addWatermarks(next, q, s)
	cs.limits.takeSurveys()
	canStepToGoal := cs.goals.deriveRoundWatermarks(s)
	canRelease := false
	for x := range cs.agenda.sorters {
		hasWaited := cs.limits.passRelease(x, q.releases[x], s)
		canRelease = canRelease || hasWaited
	}

	// A task with work ahead looks for a nudge when that is done. One at rest must look now, or it
	// would not be called again.
	canNudge := false
	if !cs.agenda.steps.isUnfinished && !cs.limits.areStale() {
		x, _ := cs.goals.nextNudge()
		canNudge = x != nil
		cs.limits.setStale(canNudge)
	}
	cs.goals.lookForNudge(cs.limits.areStale() || cs.agenda.steps.isUnfinished)
	return hasPermits || hasEndedHold || hasWatermarks || canStepToGoal || canRelease || canNudge
}
