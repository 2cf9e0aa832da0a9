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
// Each operator of each task has its own count, which starts at zero when the task opens. Failures
// count together if they are within the period by the wall clock and by Kafka timestamps, so a
// backlog does not use up the budget. Failures in a row count by the wall clock alone. Failures of
// an aborted transaction do not count. In OnDrop, the budget counts dropped records. See
// docs/errors.md.
func (p Policy) AtMost(n int, within time.Duration) Policy {
	limited := graph.PolicyOf(p)
	limited.Budget = graph.FailureBudget{IsSet: true, Failures: n, Within: within}
	return Policy{graph.NewPolicyField(limited)}
}
