package clocks

import (
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Stop is what an engine.Stop means for the clocks.
type Stop struct {
	Rests   bool // see engine.Stage
	Flushes bool
	Goal    Goal
}

// Goal takes clocks elsewhere than their input does. Its times go by the name of a store, or by the
// names of ClocksIn. The task needs surveys for a goal.
type Goal struct {
	// AtLeast nudges clocks at once to the times that another run of the same input has reached.
	// Sources at their ends or offsets then hold nothing back. Holds and records in flight still
	// do.
	AtLeast map[string]int64
	// AtMost keeps watermarks from moving clocks past some times.
	AtMost map[string]int64
	// Round says that the input has ended, and which round the task is in. With IsPaced, the task
	// advances only when the driver calls StepToGoal.
	Round   *progress.Round
	IsPaced bool
}

// StopAt replaces the last Stop. The queues must have theirs already. If the goal has a round,
// BeginRound must follow.
func (cs *Clocks) StopAt(s Stop) {
	rested := cs.setHalt(&s)
	if rested >= 0 { // the time of a rest counts for nothing that goes by the wall clock
		cs.agenda.postponeTimers(rested)
		cs.queues.Postpone(rested)
		cs.limits.postponeGates(rested)
		cs.agenda.awaitBacklog()
	}
	cs.limits.setGoal(s.Goal)
	cs.goals.setRound(s.Goal.Round, s.Goal.IsPaced)
}

// BeginRound begins the round of the last Stop. It reads stores, so the operators must have begun.
func (cs *Clocks) BeginRound() { cs.goals.beginRound() }

// StepToGoal lets the clocks advance to the next time at which something is due: see Goal.IsPaced.
func (cs *Clocks) StepToGoal() { cs.goals.nudgeToStop() }
