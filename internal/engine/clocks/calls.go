package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// This file connects the asynchronous calls of package inflight with the clocks. Timers and expiry
// downstream of the calls follow their results, and not the task.

// bindCallers tells each gate which calls it waits for. Call bindItemsToCalls before.
func (lim *limits) bindCallers() {
	for _, g := range lim.gates {
		g.callers, g.awaited = nil, nil
		// A timer may take the clock of its store past the limit. The result of a call would then
		// find its entries expired (TestStoreWithALimitWaitsForACallThatTheNudgeBegins).
		isOfStore := slices.ContainsFunc(lim.agenda.storeClocks, func(c *taskClock) bool {
			return c != nil && c.link.gate == g.index
		})
		for _, c := range lim.calls.All() {
			isDownstream := func(n *graph.Node) bool { return n == c.Node() || slices.Contains(n.Upstream(), c.Node()) }
			if !slices.ContainsFunc(g.Inputs, isDownstream) {
				continue
			}
			if g.KeepsOrder {
				g.callers = append(g.callers, c)
			}
			if g.KeepsOrder || isOfStore {
				g.awaited = append(g.awaited, c)
			}
		}
	}
	for _, x := range lim.agenda.onStream() {
		g := lim.gateOf(x.Time)
		g.awaited = append(g.awaited, x.awaitedCalls...)
	}
}

// followStoredCalls lets the limits of timers and TTLs go by the watermark that each record had
// when its call began. After a restart or a rollback, the stored records share one hold, and the
// watermark of the input may be as old. The clocks would stand still until the last result.
func (lim *limits) followStoredCalls() {
	if !lim.isOrdered || len(lim.afterCalls) > 0 { // the rows have no watermarks: see CallTime
		return
	}
	for _, c := range lim.calls.All() {
		calls := []*inflight.Call{c}
		since := func() int64 { return inflight.LeastSince(calls) }
		floor := func() int64 {
			if c.IsEmpty() {
				return -1
			}
			return since()
		}
		for _, g := range lim.active {
			k := slices.IndexFunc(g.formula.Terms, func(x progress.Term) bool { return x.Node == c.Node() })
			if k >= 0 && g.time != nil && g.time.ofTask {
				g.formula.Terms[k].Floor, g.origins[k].holds = floor, []func() int64{since}
			}
		}
	}
}

// bindItemsToCalls tells each item which calls it waits for. All must be registered.
func (ag *agenda) bindItemsToCalls() {
	for _, x := range ag.onStream() {
		x.awaitedCalls = slices.DeleteFunc(slices.Clone(ag.calls.All()), func(c *inflight.Call) bool {
			return !ag.follows(x, c)
		})
	}
}

// follows reports whether a timer or an expiry must wait for the results of an operator's calls.
func (ag *agenda) follows(x *Item, c *inflight.Call) bool {
	isDownstream := c.Feeds(func(n *graph.Node) bool {
		// n may be any input of a cogroup, and x.Node is only one of them
		// (TestCogroupDeletesARowBeforeTheResultOfALaterRecord).
		expiresItsStore := x.kind == Expiry && n.WrittenStore == x.store
		return n == x.Node || expiresItsStore
	})
	if isDownstream {
		return x.kind == PeriodicTimers && x.Time.link.plan.KeepsOrder
	}
	return c.IsRival(x.Node) && !ag.isSilent(x)
}

// waitsForCalls reports whether an item would overtake results. A periodic timer downstream of a
// call comes after the result of the record that has made it due.
func (x *Item) waitsForCalls() bool {
	for _, c := range x.awaitedCalls {
		if !c.IsEmpty() {
			return true
		}
	}
	return false
}

// overtakesCalls reports whether the next record of an input must wait for results: it meets them,
// or something that waits for them comes before it.
func (ag *agenda) overtakesCalls(input int) bool {
	at := ag.queues.HeadTime(input).At
	for _, x := range ag.onStream() {
		if !x.waitsForCalls() {
			continue
		}
		reach := x.Time.reach(at)
		if x.kind == PeriodicTimers { // it fires after the record that makes it due
			reach = max(x.Time.Now(), ag.streamTime)
		}
		// Records wait for a nudged item too. Else their calls could overlap, and keep the item
		// back for ever (TestNudgedPeriodicTimerGoesOnAfterACallThatItMeets).
		if x.Due() <= max(reach, x.Time.nudged) {
			return true
		}
	}
	return ag.calls.Turns().MustRecordWait(input, at > ag.newest, ag.current.Processed())
}
