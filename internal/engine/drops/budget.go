package drops

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

type budgetKey struct {
	node   *graph.Node
	policy graph.Policy
	isDrop bool
}

// recentFailures has the failures that may still count against one budget.
//
// A backlog brings the failures of hours within seconds. So failures count together only if they
// are within the budget's period both by the wall clock and by the arrival of their records in
// Kafka. An arrival never removes a failure, so a wrong one cannot empty the budget.
//
// An unbroken streak of failures counts by the wall clock alone. Otherwise a build that fails on
// every record could discard a whole sparse backlog.
type recentFailures struct {
	budget      graph.FailureBudget
	list        []failure // oldest first
	uncommitted int       // how many of the newest belong to the open transaction
	streak      int       // how many of the newest have come since a record passed the node
	records     int64     // the last argument of noteRecords
}

// failure has two times in ms. See Counters.ArrivalTime.
type failure struct{ wall, arrival int64 }

// noteRecords ends the streak if a record has passed the node. It is called before each failure.
// records is a counter of the node, which grows by perFailure for a record that fails.
func (f *recentFailures) noteRecords(records, perFailure int64) {
	if records > f.records+perFailure {
		f.streak = 0
	}
	f.records = records
}

// spend counts a failure, unless the budget is used up.
func (f *recentFailures) spend(next failure) (ok bool) {
	period := f.budget.Within.Milliseconds()
	for len(f.list) > 0 && next.wall-f.list[0].wall >= period {
		f.list = f.list[1:]
	}
	f.uncommitted, f.streak = min(f.uncommitted, len(f.list)), min(f.streak, len(f.list))
	if f.streak >= f.budget.Failures || f.isBurst(next.arrival, period) {
		return false
	}
	f.list = append(f.list, next)
	f.uncommitted++
	f.streak++
	return true
}

// isBurst reports whether the failures near an arrival use up the budget. Later ones count too,
// because timestamps need not be in order.
func (f *recentFailures) isBurst(arrival, period int64) bool {
	if len(f.list) < f.budget.Failures {
		return false
	}
	near := 0
	for _, x := range f.newest() {
		if max(arrival-x.arrival, x.arrival-arrival) < period {
			near++
		}
	}
	return near >= f.budget.Failures
}

// newest bounds the list in a backlog. It has room for as many wrong arrivals as right ones.
func (f *recentFailures) newest() []failure {
	if len(f.list)/2 < f.budget.Failures {
		return f.list
	}
	return f.list[len(f.list)-2*f.budget.Failures:]
}

func (f *recentFailures) commit() { f.list, f.uncommitted = f.newest(), 0 }

// rollback forgets the failures of an aborted transaction, whose records are processed again.
func (f *recentFailures) rollback() {
	f.list, f.streak = f.list[:len(f.list)-f.uncommitted], max(0, f.streak-f.uncommitted)
	f.uncommitted = 0
}

// spendBudget counts a failure. If that is one too many, it ends the task's work as Stop does.
func (s *Counters) spendBudget(stage string, key budgetKey, cause error) {
	budget := key.policy.Budget
	// A recomputation meets the failures of months within seconds.
	if !budget.IsSet || s.config.IsReplay {
		return
	}
	if s.budgets[key] == nil {
		s.budgets[key] = &recentFailures{budget: budget}
	}
	recent := s.budgets[key]
	if n := s.Node(key.node); n.hasSuccesses && !key.isDrop {
		recent.noteRecords(n.successes, 0)
	} else if key.node != nil {
		recent.noteRecords(n.Taken(), 1)
	}
	ok := recent.spend(failure{wall: s.config.Wall(), arrival: s.ArrivalTime()})
	if !ok {
		s.stop(stage, key.node,
			fmt.Errorf("the failure budget of %d within %v is used up: %w", budget.Failures, budget.Within, cause))
	}
}
