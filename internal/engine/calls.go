package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
)

// This file connects the asynchronous calls of package inflight with the clocks. Timers and expiry
// downstream of the calls follow their results, and not the task.

// AddCaller registers an operator that calls a service in the background. Sub.Build calls it.
// watermark has that of the node's input, as it was before the present record.
func (t *Context) AddCaller(n *graph.Node, c inflight.Caller) (call *inflight.Call, watermark *int64) {
	call = t.calls.Add(n, c)
	g := t.task().gateNamed("calls/"+n.Name, n)
	g.HasLimit = call.FeedsState()
	if !call.FeedsState() {
		return call, &t.streamTime
	}
	t.Hold(n, c.Hold)
	return call, &g.limit
}

// bindCallers tells each clock and item which calls it waits for. All must be registered.
func (t *Task) bindCallers() {
	for _, g := range t.limits.gates {
		g.callers, g.awaited = nil, nil
		// A timer may take the clock of its store past the limit.
		isOfStore := slices.ContainsFunc(t.storeClocks, func(c *taskClock) bool { return c != nil && c.gate == g })
		for _, c := range t.calls.All() {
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
	for _, x := range t.agenda.onStream() {
		x.follows = slices.DeleteFunc(slices.Clone(t.calls.All()), func(c *inflight.Call) bool { return !t.follows(x, c) })
		x.Time.gate.awaited = append(x.Time.gate.awaited, x.follows...)
	}
}

// follows reports whether a timer or an expiry must wait for the results of an operator's calls.
func (t *Task) follows(x *Item, c *inflight.Call) bool {
	isDownstream := c.Feeds(func(n *graph.Node) bool {
		expiresItsStore := x.kind == Expiry && n.WrittenStore == x.store // n may be any input of a cogroup
		return n == x.Node || expiresItsStore
	})
	if isDownstream {
		return x.kind == PeriodicTimers && x.Time.gate.KeepsOrder
	}
	return c.IsRival(x.Node) && !t.isSilent(x)
}

// waitsForCalls reports whether an item would overtake results. A periodic timer behind a call
// comes after the result of the record that has made it due.
func (x *Item) waitsForCalls() bool {
	for _, c := range x.follows {
		if !c.IsEmpty() {
			return true
		}
	}
	return false
}

// StoredHold returns the Hold that the last commit has for the stored records of an operator.
func (t *Context) StoredHold(c *inflight.Call) int64 {
	if t.formerHold != Never { // 0.3.0 has made that commit
		return t.formerHold
	}
	return c.CommittedHold()
}

// CallTime returns the time of a clock without a limit, as it would be for the present record if
// all calls blocked. In a task without such a clock behind calls, it is the stream time.
func (t *Context) CallTime() int64 {
	since, isResult := t.calls.ResultSince()
	switch at := max(t.streamTime, t.newest); {
	case len(t.limits.behindCalls) == 0:
		return t.streamTime
	case isResult:
		return since
	case t.inTimer != 0: // its clock may be behind other calls
		return t.StreamTime(t.timerOf)
	case t.current.Rec().Input < 0: // so may that of a delete
		return min(at, t.current.Rec().Time)
	default:
		return at
	}
}

// BeginResult begins the step in which a result is sent: see inflight.Calls.BeginResult.
func (t *Context) BeginResult(since, arrival int64) {
	t.task().beginStep()
	t.calls.BeginResult(since, arrival)
}

// Origin returns the input with this topic, or -1. isSkipped is set if Env.SkipRecords names the
// record.
func (t *Context) Origin(topic string, offset int64) (input int, isSkipped bool) {
	if input = slices.Index(t.inputs, topic); input < 0 {
		return -1, false
	}
	s, ok := t.sources[input].reader.(*skipper)
	return input, ok && slices.Contains(s.offsets, offset)
}

// CallOrigins returns inflight.Calls.Origins for a record that a timer or a commit sends now.
func (t *Context) CallOrigins(n *graph.Node) []int64 { return t.calls.Origins(n, t.inTimer.IsOnWall()) }

// goOn lets an operator that is ready send a result.
func (t *Task) goOn(c *inflight.Call) {
	t.calls.Continue(c)
	t.settle()
	hasEndedHold := c.FeedsState() && c.IsEmpty()
	t.limits.isStale = t.limits.followsHolds || len(t.limits.behindCalls) > 0 || hasEndedHold
	t.surveys.mayNudge = t.surveys.mayNudge || c.IsEmpty() // a nudge may have waited for the calls
}

// overtakesCalls reports whether the next record of an input must wait for results: it meets them,
// or something that waits for them comes before it.
func (t *Task) overtakesCalls(input int) bool {
	at := t.queues.HeadTime(input).At
	for _, x := range t.agenda.onStream() {
		if !x.waitsForCalls() {
			continue
		}
		reach := x.Time.reach(at)
		if x.kind == PeriodicTimers { // it fires after the record that makes it due
			reach = max(x.Time.Now(), t.streamTime)
		}
		if x.Due() <= max(reach, x.Time.nudged) {
			return true
		}
	}
	return t.calls.Turns().MustRecordWait(input, at > t.newest, t.processed)
}

// hasWallTimerBefore reports whether a node upstream of n has a pending timer on the wall clock.
func (t *Task) hasWallTimerBefore(n *graph.Node) bool {
	before := n.Upstream()
	isPeriodic := func(tm *Timer) bool { return tm.kind.IsOnWall() && !tm.stopped && slices.Contains(before, tm.node) }
	isKeyed := func(x *Item) bool { return slices.Contains(before, x.Node) && x.Due() != Never }
	return slices.ContainsFunc(t.timers, isPeriodic) || slices.ContainsFunc(t.agenda.onWall(), isKeyed)
}

// Finished returns an offset of an input before which a commit would now have all that follows from
// the records, except for what waits for event time or a timer. It is 0 if that is not known.
// Only the calls of the node upTo and of those upstream count; none if it is nil.
func (t *Task) Finished(input int, upTo *graph.Node) int64 {
	if t.failed != nil || t.steps.isUnfinished {
		return 0
	}
	return t.calls.Finished(input, upTo)
}
