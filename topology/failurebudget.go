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
// Each operator of each task has its own count, which uses the wall clock and starts at zero when
// the task opens. Failures of an aborted transaction do not count. In OnDrop, the budget counts
// dropped records. See docs/errors.md.
func (p Policy) AtMost(n int, within time.Duration) Policy {
	limited := graph.PolicyOf(p)
	limited.Budget = graph.FailureBudget{IsSet: true, Failures: n, Within: within}
	return Policy{graph.NewPolicyField(limited)}
}
