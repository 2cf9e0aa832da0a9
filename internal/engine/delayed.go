package engine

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

// DelayedResults returns the first such result of each item. After an error, the task must be
// rolled back or closed.
func (t *Task) DelayedResults() (all []Delayed, err error) {
	if t.failed != nil || !t.hasBegun || t.steps.isUnfinished || t.halt.Rests {
		return nil, nil
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	for _, x := range t.agenda.items {
		if x.Time == nil || x.Node == nil || t.isSilent(x) || t.pendingAt(x) == Never {
			continue
		}
		if d, ok := t.heldResult(x); ok {
			all = append(all, d)
		} else if d, ok := t.laggingResult(x); ok {
			all = append(all, d)
		} else if d, ok := t.overdueResult(x); ok {
			all = append(all, d)
		}
	}
	return all, nil
}

// heldResult reports whether a hold keeps the clock of an item many periods behind its records.
func (t *Task) heldResult(x *Item) (d Delayed, ok bool) {
	g := x.Time.gate
	d = Delayed{Node: x.Node, Due: t.pendingAt(x), Passed: x.Time.Received()}
	if d.Due <= g.limit || d.Due > d.Passed {
		return d, false
	}
	d.By = t.causeOf(g)
	if d.By.Topic != "" {
		// In a backlog, the task with the hold may itself be behind.
		if at, isQuiet := t.Standing(d.By.TopicPartition); !isQuiet {
			d.Passed = min(d.Passed, at)
		}
	}
	return d, d.By.Holder != nil && (d.Passed-d.Due)/manyPeriods >= t.periodOf(x)
}

// periodOf returns the length of an item's windows, or its TTL, in ms.
func (t *Task) periodOf(x *Item) int64 {
	if x.kind == Expiry {
		return t.Sub.Stores[t.stores.Slot(x.store)].TTL
	}
	if slot := t.stores.Slot(x.Node.WrittenStore); slot >= 0 && t.Sub.Stores[slot].Ends != nil {
		return t.Sub.Stores[slot].Ends(0)
	}
	return otherPeriod
}

// laggingResult reports whether the lag of its newest record keeps a nudge from an item.
func (t *Task) laggingResult(x *Item) (d Delayed, ok bool) {
	g := x.Time.gate
	if !g.isStanding || *g.lag.ms <= 0 {
		return d, false
	}
	d = Delayed{Node: x.Node, Due: t.nudgeableAt(x), Passed: min(g.sources, t.pastOf(g, g.sources)), Lag: *g.lag.ms}
	return d, g.ceiling < d.Due && d.Due <= d.Passed
}

// overdueResult reports whether the task's own partitions have passed the result of an operator
// that is not nudged by itself.
func (t *Task) overdueResult(x *Item) (d Delayed, ok bool) {
	g := x.Time.gate
	if x.kind != HeldResults || g.follows || t.env.CloseIdle > 0 {
		return d, false
	}
	present := func(i int) int64 { return t.presentTime(g, i) }
	newest, _ := t.ownNewest(g.Lenders(false), present, t.sentBy)
	watermark := g.least(func(i int) int64 {
		if t.queues.IsAtEnd(i) {
			return newest
		}
		return present(i)
	})
	d = Delayed{Node: x.Node, Due: max(t.pendingAt(x), x.Time.Now()+1), Passed: min(watermark.At, newest)}
	return d, d.Due <= d.Passed
}
