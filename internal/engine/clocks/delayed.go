package clocks

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Delayed is a result that is not sent, although the input has passed its time.
type Delayed struct {
	Node        *graph.Node
	Due, Passed int64 // ms
	// By has the operator whose hold keeps the clock back. It is zero if nothing does, and the
	// operator only waits for its own next record.
	By progress.Cause
	// Lag is set if nudges stay back by so many ms: see clockLag.
	Lag int64
}

// manyPeriods is for how many windows or TTLs a hold must delay a result for that to be Delayed.
// Other operators count in minutes.
const manyPeriods, otherPeriod = 5, 60_000

// DelayedResults returns the first such result of each item.
func (view View) DelayedResults() (all []Delayed) {
	if view.agenda.steps.isUnfinished || view.halt.rests {
		return nil
	}
	for _, x := range view.agenda.items {
		if x.Time == nil || x.Node == nil || view.agenda.isSilent(x) || view.agenda.pendingAt(x) == Never {
			continue
		}
		if d, ok := view.heldResult(x); ok {
			all = append(all, d)
		} else if d, ok := view.laggingResult(x); ok {
			all = append(all, d)
		} else if d, ok := view.overdueResult(x); ok {
			all = append(all, d)
		}
	}
	return all
}

// heldResult reports whether a hold keeps the clock of an item many periods behind its records. One
// record without a row could delay all windows for hours, without a notice. See
// TestRecordWithoutARowThatHoldsManyWindowsHasANotice.
func (view View) heldResult(x *Item) (d Delayed, ok bool) {
	g := view.limits.gateOf(x.Time)
	d = Delayed{Node: x.Node, Due: view.agenda.pendingAt(x), Passed: x.Time.Received()}
	if d.Due <= g.limit || d.Due > d.Passed {
		return d, false
	}
	d.By = view.causeOf(g)
	if d.By.Topic != "" {
		// In a backlog, the task with the hold may itself be behind.
		if at, isQuiet := view.Standing(d.By.TopicPartition); !isQuiet {
			d.Passed = min(d.Passed, at)
		}
	}
	return d, d.By.Holder != nil && (d.Passed-d.Due)/manyPeriods >= view.periodOf(x)
}

// periodOf returns the length of an item's windows, or its TTL, in ms.
func (view View) periodOf(x *Item) int64 {
	if x.kind == Expiry {
		return view.sub.Stores[view.stores.Slot(x.store)].TTL
	}
	if slot := view.stores.Slot(x.Node.WrittenStore); slot >= 0 && view.sub.Stores[slot].Ends != nil {
		return view.sub.Stores[slot].Ends(0)
	}
	return otherPeriod
}

// laggingResult reports whether the lag of its newest record keeps a nudge from an item.
func (view View) laggingResult(x *Item) (d Delayed, ok bool) {
	g := view.limits.gateOf(x.Time)
	if !g.isStalled || *g.lag.ms <= 0 {
		return d, false
	}
	d = Delayed{Node: x.Node, Due: view.goals.nudgeableAt(x),
		Passed: min(g.sources, view.limits.wallCeilingOf(g, g.sources)), Lag: *g.lag.ms}
	return d, g.ceiling < d.Due && d.Due <= d.Passed
}

// overdueResult reports whether the task's own partitions have passed the result of an operator
// that is not nudged by itself. Downstream of a filter, it can wait for hours. See
// TestTimeOutBehindAFilterIsOverdueWhileItsPartitionIsBusy.
func (view View) overdueResult(x *Item) (d Delayed, ok bool) {
	g := view.limits.gateOf(x.Time)
	if x.kind != HeldResults || g.isAlwaysNudged || view.env.CloseIdle > 0 {
		return d, false
	}
	present := func(i int) int64 { return view.limits.presentTime(g, i) }
	newest, _ := view.limits.ownNewest(g.Lenders(false), present, view.limits.sentBy)
	watermark := g.least(func(i int) int64 {
		if view.queues.IsAtEnd(i) {
			return newest
		}
		return present(i)
	})
	d = Delayed{Node: x.Node, Due: max(view.agenda.pendingAt(x), x.Time.Now()+1), Passed: min(watermark.At, newest)}
	return d, d.Due <= d.Passed
}
