package engine

import (
	"cmp"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
)

// failureBudgets has the recent failures of a task under policies with a graph.FailureBudget.
type failureBudgets map[budgetKey]*recentFailures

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

// failure has two times in ms. See Context.ArrivalTime.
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

func (b failureBudgets) of(key budgetKey) *recentFailures {
	if b[key] == nil {
		b[key] = &recentFailures{budget: key.policy.Budget}
	}
	return b[key]
}

func (t *Task) commitBudgets() {
	for _, f := range t.budgets {
		f.commit()
	}
	for i := range t.sources {
		t.sources[i].timestamps.commit()
	}
}

func (t *Task) rollbackBudgets() {
	for _, f := range t.budgets {
		f.rollback()
	}
	for i := range t.sources {
		t.sources[i].timestamps.rollback()
	}
}

const (
	keptTimestamps = 8
	// producerSkew is how far a timestamp may be past the wall clock, and still tell an arrival.
	producerSkew = time.Minute
)

// recentTimestamps has the Kafka timestamps of the last records that a task has decoded from one
// input.
type recentTimestamps struct{ open, committed timestampRing }

type timestampRing struct {
	last    int64
	earlier [keptTimestamps]int64 // 0 where there is none
	next    uint
}

// note leaves a repeated timestamp out, because a record may be decoded twice.
func (r *recentTimestamps) note(timestamp int64) {
	if o := &r.open; timestamp != o.last {
		o.earlier[o.next%keptTimestamps], o.last = o.last, timestamp
		o.next++
	}
}

func (r *recentTimestamps) commit()   { r.committed = r.open }
func (r *recentTimestamps) rollback() { r.open = r.committed }

// arrival estimates when the last record reached Kafka: at its timestamp, but not before the
// records in front of it. So old records among current ones are no backlog.
//
// Dates in the future say nothing. In a backlog they may have become past, and are no longer
// recognized. So the newest of the earlier timestamps is left out too, unless it is the only one.
func (r *recentTimestamps) arrival(wall int64) int64 {
	latest := wall + producerSkew.Milliseconds()
	var newest, second int64
	for _, timestamp := range r.open.earlier {
		if timestamp <= latest {
			newest, second = max(newest, timestamp), max(second, min(newest, timestamp))
		}
	}
	at := cmp.Or(second, newest)
	if r.open.last <= latest {
		at = max(at, r.open.last)
	}
	return cmp.Or(at, wall)
}

// ArrivalTime estimates when the present record reached Kafka, in ms. A timer has the time of the
// last record.
func (t *Context) ArrivalTime() int64 {
	switch arrival, isResult := t.current.Result(); {
	case isResult: // the task has read on during the call
		return arrival
	case t.current.Rec().Input >= 0:
		return t.sources[t.current.Rec().Input].timestamps.arrival(t.env.Wall())
	case t.current.LastInput() >= 0:
		return t.sources[t.current.LastInput()].timestamps.arrival(t.env.Wall())
	}
	return t.env.Wall()
}

// Successes returns the counter for the successful calls of a node's function. An operator needs it
// if it takes records in without calling its function at once. These records would otherwise seem
// to have passed, and break a streak of failures.
func (t *Context) Successes(n *graph.Node) *int64 {
	w := t.countersOf(n)
	w.hasSuccesses = true
	return &w.successes
}

// spendBudget counts a failure. If that is one too many, it ends the task's work as Stop does.
func (t *Context) spendBudget(stage string, key budgetKey, cause error) {
	budget := key.policy.Budget
	// A recomputation meets the failures of months within seconds.
	if !budget.IsSet || t.env.IsReplay {
		return
	}
	recent := t.budgets.of(key)
	if w := t.nodes[key.node]; w != nil && w.hasSuccesses && !key.isDrop {
		recent.noteRecords(w.successes, 0)
	} else if key.node != nil {
		recent.noteRecords(t.task().totalRecordsIn(key.node), 1)
	}
	ok := recent.spend(failure{wall: t.env.Wall(), arrival: t.ArrivalTime()})
	if !ok {
		current.Fatal(t.current.Wrap(stage, key.node,
			fmt.Errorf("the failure budget of %d within %v is used up: %w", budget.Failures, budget.Within, cause)))
	}
}
