package worker

import (
	"cmp"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

// longDelay is how long a result is delayed before it gets a notice.
const longDelay = time.Minute

// delay identifies an engine.Delayed from one report to the next.
type delay struct {
	node *graph.Node
	// due is 0 for a held result. One hold may follow another, so that the clock moves but stays far
	// behind.
	due int64
}

// reportDelayed adds a notice for each operator whose results are delayed.
func (t *Task) reportDelayed(r *report.Task, now time.Time) {
	all, err := t.DelayedResults()
	if err != nil {
		return // the next record finds the task failed
	}
	before := t.delayedSince
	t.delayedSince = make(map[delay]time.Time, len(all))
	for _, d := range all {
		key := delay{node: d.Node}
		if d.By.Holder == nil {
			key.due = d.Due
		}
		t.delayedSince[key] = cmp.Or(before[key], now)
		if now.Sub(t.delayedSince[key]) >= longDelay {
			r.Notices = append(r.Notices, t.delayNotice(d))
		}
	}
}

func (t *Task) delayNotice(d clocks.Delayed) notice.Notice {
	due := time.UnixMilli(d.Due)
	n := notice.Notice{Kind: notice.Overdue, Task: t.id(), Node: d.Node.Name,
		Subject: fmt.Sprintf("results of %s, task %s", report.OperatorName(d.Node), t.id()),
		Problem: fmt.Sprintf("a result was due at %s, and the input is %v past that",
			due.UTC().Format(time.RFC3339), time.UnixMilli(d.Passed).Sub(due).Round(time.Second))}
	if d.Lag > 0 {
		lag := time.Duration(d.Lag) * time.Millisecond
		n.Problem += fmt.Sprintf("; the operator's newest record was %v behind the input, so its clock stays that far back",
			lag.Round(time.Second))
		n.Remedy = "wait that long, or check the event times of its records; a newer record without lag ends the wait"
		return n
	}
	if d.By.Holder == nil {
		n.Problem += "; the operator sends it only when a later record reaches the operator itself"
		n.Remedy = "set Config.CloseIdle, or replace NewUnordered by New; with either, time also advances " +
			"for an operator that gets no records, so give it a grace if its records are behind the others"
		return n
	}
	n.Kind = notice.HeldResults
	n.Problem += "; the results of all keys are held back by what waits in " + operatorNames(t.Env().Plan.Holders(d.By))
	n.Remedy = "shorten the wait of that operator, or send the row or record that it waits for; " +
		"if its input is idle, set Config.CloseIdle"
	return n
}
