package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/keycheck"
)

// A producer may learn of an input's new partitions before the application does. Some keys then
// arrive in tasks that lack their state, and clocks pass the records in the new partitions. So the
// driver looks up the partition counts at the first misplaced key, with each survey, and before the
// commits of the tasks that neither protects.

// guardInputs begins to check keys. The operators must have been built: they declare the hashes.
func (t *Task) guardInputs() {
	if t.env.CheckGrowth == nil {
		return
	}
	for i, check := range t.partitionChecks {
		if check != nil {
			t.queues[i].guard = keycheck.NewGuard(check, t.Partition, t.env.Partitions(check.Topic))
		}
	}
}

// stopIfGrown is called before the first misplaced record of an input.
func (t *Task) stopIfGrown(input int) {
	if err := t.env.CheckGrowth(t.inputs[input]); err != nil {
		t.Fatal(err)
	}
}

// MayMissGrowth reports whether the task's changes can be wrong if an input of the application has
// grown: it cannot check its keys, or it has a clock that moves without surveys.
func (t *Task) MayMissGrowth() bool {
	for i := range t.queues {
		if t.queues[i].guard.IsBlind() {
			return true
		}
	}
	return slices.ContainsFunc(t.limits.gates, func(g *gate) bool {
		waitsForSurveys := g.HasLimit && g.followsTopic
		return g.time != nil && !waitsForSurveys
	})
}
