package topology

import (
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// AtMost returns Skip or DeadLetter with a failure budget. The policy handles up to n failures
// within any period of the given length. The next one ends the application, as under Stop:
//
//	OnError(DeadLetter("bad-orders").AtMost(10, time.Minute))
//
// Each operator of each task has its own count, which starts at zero after a restart or a move of
// the task. A record counts once, even if it is processed again after an abort. In OnDrop, the
// budget counts dropped records, and one that is late for several windows also counts once.
//
// Failures count together if they are within the period both by the wall clock and by the Kafka
// timestamps of their input. So the scattered failures of a long backlog do not use up the budget.
// Failures in a row count by the wall clock alone, so a build that fails on every record is stopped
// in a backlog too.
//
// A flag such as --on-process-error replaces a policy of kolk.Config, including its budget. No flag
// replaces a budget in OnError or OnDrop. Global tables take no budget, and the commands reconcile
// and backfill ignore budgets.
func (p Policy) AtMost(n int, within time.Duration) Policy {
	limited := graph.PolicyOf(p)
	limited.Budget = graph.FailureBudget{IsSet: true, Failures: n, Within: within}
	return Policy{graph.NewPolicyField(limited)}
}
