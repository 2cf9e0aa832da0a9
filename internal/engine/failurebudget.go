package engine

import (
	"fmt"

	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// failureBudgets has the recent failures of a task under policies with a graph.FailureBudget.
type failureBudgets map[budgetKey]*recentFailures

type budgetKey struct {
	node   *graph.Node
	policy graph.Policy
	isDrop bool
}

type recentFailures struct {
	times       []int64 // of the wall clock, oldest first
	uncommitted int     // how many of the newest belong to the open transaction
}

// spend counts a failure, unless the budget is used up.
func (b failureBudgets) spend(key budgetKey, now int64) (ok bool) {
	if b[key] == nil {
		b[key] = new(recentFailures)
	}
	f, budget := b[key], key.policy.Budget
	for len(f.times) > 0 && now-f.times[0] >= budget.Within.Milliseconds() {
		f.times = f.times[1:]
	}
	if len(f.times) >= budget.Failures {
		return false
	}
	f.times = append(f.times, now)
	f.uncommitted = min(f.uncommitted+1, len(f.times))
	return true
}

func (b failureBudgets) commit() {
	for _, f := range b {
		f.uncommitted = 0
	}
}

// rollback forgets the failures of an aborted transaction, whose records are processed again.
func (b failureBudgets) rollback() {
	for _, f := range b {
		f.times, f.uncommitted = f.times[:len(f.times)-f.uncommitted], 0
	}
}

// spendBudget counts a failure. If that is one too many, it ends the task's work as Stop does.
func (t *Context) spendBudget(stage string, key budgetKey, cause error) {
	budget := key.policy.Budget
	// A recomputation meets the failures of months within seconds.
	if !budget.IsSet || t.env.IsReplay {
		return
	}
	ok := t.budgets.spend(key, t.env.Wall())
	if !ok {
		t.Fatal(t.task().recordError(stage, key.node,
			fmt.Errorf("the failure budget of %d within %v is used up: %w", budget.Failures, budget.Within, cause)))
	}
}
