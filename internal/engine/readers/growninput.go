package readers

import (
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
)

// A producer may learn of an input's new partitions before the application does. Some keys then
// arrive in tasks that lack their state, and clocks pass the records in the new partitions. So the
// driver looks up the partition counts at the first misplaced key, with each survey, and before the
// commits of the tasks that neither protects. A periodic check would only narrow the gap. The cost
// is a hash for each key, and a request in each such commit while it waits for acknowledgements.

// GuardKeys begins to check keys. The operators must have been built: they declare the hashes.
func (t *Set) GuardKeys() {
	if t.env.CheckGrowth == nil {
		return
	}
	for i, in := range t.env.Sub.Inputs {
		t.sources[i].feedsTime = t.env.Plan.FeedsEventTime(in)
	}
	for i, check := range t.partitionChecks {
		if check != nil {
			t.sources[i].guard = keycheck.NewGuard(check, t.env.Partition, t.env.Partitions(check.Topic))
		}
	}
}

// stopIfGrown is called before the first misplaced record of an input.
func (t *Set) stopIfGrown(input int) {
	if err := t.env.CheckGrowth(t.env.Topics[input]); err != nil {
		t.sources[input].guard.Rearm() // the record comes again after a rollback
		current.Fatal(err)
	}
}

// MayMissGrowth reports whether the task's changes can be wrong if an input of the application has
// grown: it cannot check its keys, or it advances event time, here or downstream.
//
// Surveys alone do not protect a clock. The limit after a topic with one writer moves without them,
// and savepoint catch-up drains repartition topics before it reads the new partitions.
func (t *Set) MayMissGrowth() bool {
	for i := range t.sources {
		if t.sources[i].guard.IsBlind() || t.sources[i].feedsTime {
			return true
		}
	}
	return t.env.Clocks.View().HasClocks()
}
