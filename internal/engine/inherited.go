package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/carried"
)

// inheritClocks sets the clocks that have moved here with a new repartition topic: see Env.Former.
func (t *Task) inheritClocks(input int) {
	for _, c := range t.taskClocks {
		if at, ok := t.carried.Past().MovedClock(c.gate.name, t.Sub.Inputs[input].Topic); ok {
			*c.now = max(*c.now, at)
		}
	}
}

// inheritSteps goes on with the results that a former task has left between two steps. They would
// otherwise wait until their clock moves again. The former input may have committed since, without
// its meta.Step, so only the stores tell.
func (t *Task) inheritSteps() {
	if t.steps.isUnfinished || !slices.ContainsFunc(t.agenda.of(HeldResults), t.hasInheritedWork) {
		return
	}
	t.steps.stepMark = stepMark{isUnfinished: true, input: -1}
	t.lastCommit.steps = t.steps.stepMark
	t.yieldAll()
}

func (t *Task) hasInheritedWork(w *Item) bool {
	slot, _ := carried.StoreOf(t.Sub, w.Time.name)
	staysOverdue := w.Overdue != nil // also when no step is left
	if slot < 0 || w.Run == nil || staysOverdue {
		return false
	}
	// A restore in the middle of a deploy commits the bookmark in place of the task.
	past := t.carried.Past()
	isInherited := past.Former(slot) != nil || past.Bookmark(slot).At >= 0
	return isInherited && w.Due() <= w.Time.Now()
}
