package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/order"
)

// When the turn of a record has come, no earlier one is in flight. So its place is a watermark of
// all inputs whose records keep their places, and the clocks that it leads go there first. Where
// order is lost, limits stay as they are without ordering, and no record becomes late.

// ledClocks says which clocks follow the places.
type ledClocks struct {
	led    [][]ledClock // by input; nil before the first record
	timers [][]ledClock // those of led that belong to timers and TTLs
	// The clocks of an input are at this time already.
	lastInput int
	lastTime  int64
}

// ledClock is a clock or a watermark that the records of an input move.
type ledClock struct {
	*gate
	followsUserTimes, inTask bool // see progress.Clock.FollowsUserTimes
}

func newLedClock(g *gate) ledClock {
	c := ledClock{gate: g}
	c.followsUserTimes, c.inTask = g.FollowsUserTimes()
	return c
}

func (gl *goals) findLedClocks() {
	o := &gl.ledClocks
	o.led, o.timers = make([][]ledClock, len(gl.sub.Inputs)), make([][]ledClock, len(gl.sub.Inputs))
	o.lastInput = -1
	for _, g := range gl.limits.gates {
		c := newLedClock(g)
		for i, in := range gl.sub.Inputs {
			if !g.IsLedBy(in.Node) {
				continue
			}
			o.led[i] = append(o.led[i], c)
			if g.time != nil && g.time.ofTask {
				o.timers[i] = append(o.timers[i], c)
			}
		}
	}
}

// advanceToPlace moves the clocks towards the place of an input's head, and reports whether that
// was a step. The task takes the record once it returns false.
func (gl *goals) advanceToPlace(input int) bool {
	o, s := &gl.ledClocks, gl.queues.HeadStamp(input)
	if o.led == nil {
		gl.findLedClocks()
	}
	if s.Flags&order.SetBack != 0 {
		gl.places.noteSetBack()
	}
	isDone := input == o.lastInput && s.Time == o.lastTime
	// An inexact place says nothing about the next records, and could make them late. So could the
	// estimate for a tombstone under TimedBy. Only timers and TTLs go there before the record.
	led := o.led[input]
	if !s.IsWatermark() {
		led = o.timers[input]
	}
	if isDone || len(led) == 0 || !s.LeadsTimers() {
		return false
	}
	at := gl.promiseOf(input, s.Time)
	if at < 0 {
		return false
	}
	gl.places.beginPlace(input)
	for i := range gl.sub.Inputs {
		promise := gl.promiseOf(i, at)
		for _, c := range led {
			c.raiseWatermark(i, promise)
		}
	}
	// A clock that has moved may end a hold, and so let the next one go on.
	for isFirst := true; ; isFirst = false {
		gl.limits.computeLimits()
		isBehind, hasNewGoal := gl.lead(led, at)
		isStuck := !hasNewGoal && !isFirst // the last pass has ended no hold
		if !isBehind || isStuck {
			break
		}
		if gl.limits.advance(-1) {
			return true
		}
	}
	if s.IsWatermark() { // else the next record of this time must still move the operators
		o.lastInput, o.lastTime = input, at
	}
	return false
}

// promiseOf is input.Queues.Promise with what the task knows of producers and surveys.
func (gl *goals) promiseOf(input int, place int64) int64 {
	most := int64(Never)
	if !gl.queues.IsSorted(input) && gl.queues.Head(input) == nil { // it costs a look at the wall clock
		most = gl.sources.mostAtEnd(input)
	}
	return gl.queues.Promise(input, place, most, gl.limits.surveys.last)
}

// lead lets some clocks go to a time, as far as the holds upstream allow.
func (gl *goals) lead(led []ledClock, at int64) (isBehind, hasNewGoal bool) {
	for _, c := range led {
		if c.time == nil || c.time.Now() >= at || gl.keepsOwnTime(c) {
			continue
		}
		to := min(at, c.limit)
		if !c.HasLimit && !c.KeepsOrder { // results of calls and timers must not become late
			to = min(to, c.least(func(i int) int64 { return gl.limits.watermarkOf(c.gate, i) }).At)
		}
		if to > c.time.Now() {
			isBehind, hasNewGoal = true, hasNewGoal || to > c.time.nudged
			c.time.allow(to)
		}
	}
	return isBehind, hasNewGoal
}

// leadAfterNudges lets the operators downstream of a nudged clock follow it, as they would follow a
// record. Otherwise a later result could replace an update that was due before it. See
// TestSuppressedUpdateIsSentBeforeItsRowExpires.
func (gl *goals) leadAfterNudges() {
	if !gl.isOrdered {
		return
	}
	for _, x := range gl.agenda.items {
		if x.Time == nil || x.Time.nudged <= x.Time.Now() {
			continue
		}
		for _, y := range gl.agenda.of(HeldResults) {
			if to := gl.timeBehind(x, y); to > y.Time.Now() && gl.agenda.pendingAt(y) <= to {
				gl.leadBehind(x, y, to)
			}
		}
		if x.kind != KeyedTimers {
			continue
		}
		// Timers and TTLs follow even if nothing is due. Otherwise the result of the next timer would
		// find an entry that has expired (TestCallsAndTimersAreExactBehindASortedTopic).
		for _, y := range gl.agenda.span(KeyedTimers, Expiry) {
			if y.Node == nil || y.Node == x.Node || !y.Time.link.plan.HasLimit {
				continue
			}
			if to := gl.timeBehind(x, y); to > y.Time.Now() {
				gl.leadBehind(x, y, to)
			}
		}
	}
}

// timeBehind returns how far the clock of y may follow the nudged clock of x.
func (gl *goals) timeBehind(x, y *Item) int64 {
	g := gl.limits.gateOf(y.Time)
	to := min(x.Time.nudged, gl.nudgeLimit(g), g.atMost)
	if g.goal >= 0 {
		return min(to, g.goal)
	}
	return to
}

// leadBehind lets the clock of y go to a time, if y gets the results of x.
func (gl *goals) leadBehind(x, y *Item, to int64) {
	if slices.Contains(y.Node.Upstream(), x.Node) && !gl.keepsOwnTime(newLedClock(gl.limits.gateOf(y.Time))) {
		gl.nudgeClock(y.Time, to)
	}
}

// holdsBehindLog reports whether an operator keeps clocks downstream back only because its own
// clock is behind a watermark. The hold of sessions moves with their clock, even if none is due.
func (gl *goals) holdsBehindLog(x *Item, watermark int64) bool {
	// CloseIdle reaches the next due time anyway, and its watermark is ahead of the log.
	if !gl.isOrdered || gl.env.CloseIdle > 0 || !x.hasClockDownstream || x.holder.Earliest == nil {
		return false
	}
	return watermark > x.Time.Now() && x.Hold() < x.holder.Earliest(watermark)
}

// keepsOwnTime reports whether a clock goes only by its own records, since user code may give them
// earlier times than their places. In the same task, the first record must show whether it does.
func (gl *goals) keepsOwnTime(c ledClock) bool {
	return c.followsUserTimes && (*gl.places.hasSetBack > 0 || c.inTask && !c.time.ofTask && c.time.Received() < 0)
}

// forgetLedClocks is called whenever the operators are built.
func (gl *goals) forgetLedClocks() { gl.ledClocks = ledClocks{} }
