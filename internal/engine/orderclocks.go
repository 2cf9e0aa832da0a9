package engine

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/order"
)

// When the turn of a record has come, no earlier one is in flight. So its place is a watermark of
// all inputs whose records keep their places, and the clocks that it leads go there first. Where
// order is lost, limits stay as they are without Ordered, and no record becomes late.

// announcing says which clocks follow the places.
type announcing struct {
	led [][]ledClock // by input; nil before the first record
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

func (t *Task) findLedClocks() {
	o := t.order
	o.led, o.lastInput = make([][]ledClock, len(t.sources)), -1
	for _, g := range t.limits.gates {
		c := newLedClock(g)
		for i, in := range t.Sub.Inputs {
			if g.IsLedBy(in.Node) {
				o.led[i] = append(o.led[i], c)
			}
		}
	}
}

// announce moves the clocks towards the place of an input's head, and reports whether that was a
// step. The task takes the record once it returns false.
func (t *Task) announce(input int) bool {
	o, s := t.order, t.queues.HeadStamp(input)
	if o.led == nil {
		t.findLedClocks()
	}
	if s.Flags&order.SetBack != 0 {
		*o.setsBack = 1
	}
	isDone := input == o.lastInput && s.Time == o.lastTime
	if isDone || len(o.led[input]) == 0 || !s.IsWatermark() {
		return false
	}
	at := t.promiseOf(input, s.Time)
	if at < 0 {
		return false
	}
	o.stamper.Begin(t.queues.ChosenStamp(input))
	for i := range t.sources {
		promise := t.promiseOf(i, at)
		for _, c := range o.led[input] {
			c.lent[i].limit = max(c.lent[i].limit, promise)
		}
	}
	// A clock that has moved may end a hold, and so let the next one go on.
	for isFirst := true; ; isFirst = false {
		t.computeLimits()
		isBehind, hasNewGoal := t.lead(input, at)
		if !isBehind || !hasNewGoal && !isFirst {
			break
		}
		if t.step(-1) {
			return true
		}
	}
	o.lastInput, o.lastTime = input, at
	return false
}

// promiseOf is input.Queues.Promise with what the task knows of producers and surveys.
func (t *Task) promiseOf(input int, place int64) int64 {
	most := int64(Never)
	if !t.queues.IsSorted(input) && t.queues.Head(input) == nil { // it costs a look at the wall clock
		most = t.mostAtEnd(input)
	}
	return t.queues.Promise(input, place, most, t.surveys.last)
}

// lead lets the clocks of an input go to a time, as far as the holds before them allow.
func (t *Task) lead(input int, at int64) (isBehind, hasNewGoal bool) {
	for _, c := range t.order.led[input] {
		if c.time == nil || c.time.Now() >= at || t.keepsOwnTime(c) {
			continue
		}
		to := min(at, c.limit)
		if !c.HasLimit && !c.KeepsOrder { // results of calls and timers must not become late
			to = min(to, c.least(func(i int) int64 { return t.watermarkOf(c.gate, i) }).At)
		}
		if to > c.time.Now() {
			isBehind, hasNewGoal = true, hasNewGoal || to > c.time.nudged
			c.time.nudged = max(c.time.nudged, to)
		}
	}
	return isBehind, hasNewGoal
}

// leadAfterNudges lets the operators downstream of a nudged clock follow it, as they would follow a
// record. Otherwise a later result could replace an update that was due before it.
func (t *Task) leadAfterNudges() {
	if t.order == nil {
		return
	}
	for _, x := range t.agenda.items {
		if x.Time == nil || x.Time.nudged <= x.Time.Now() {
			continue
		}
		for _, y := range t.agenda.of(HeldResults) {
			g := y.Time.gate
			to := min(x.Time.nudged, t.nudgeLimit(g), g.most)
			if g.goal >= 0 {
				to = min(to, g.goal)
			}
			isDue := to > y.Time.Now() && t.pendingAt(y) <= to
			if isDue && slices.Contains(y.Node.Upstream(), x.Node) && !t.keepsOwnTime(newLedClock(g)) {
				y.Time.nudge(to)
			}
		}
	}
}

// holdsBehindLog reports whether an operator keeps clocks downstream back only because its own
// clock is behind a watermark. The hold of sessions moves with their clock, even if none is due.
func (t *Task) holdsBehindLog(x *Item, watermark int64) bool {
	// CloseIdle reaches the next due time anyway, and its watermark is ahead of the log.
	if t.order == nil || t.env.CloseIdle > 0 || !x.hasClockBehind || x.holder.Earliest == nil {
		return false
	}
	return watermark > x.Time.Now() && x.Hold() < x.holder.Earliest(watermark)
}

// keepsOwnTime reports whether a clock goes only by its own records, since user code may give them
// earlier times than their places. In the same task, the first record must show whether it does.
func (t *Task) keepsOwnTime(c ledClock) bool {
	return c.followsUserTimes && (*t.order.setsBack > 0 || c.inTask && !c.time.ofTask && c.time.Received() < 0)
}

// keepsTimes reports whether a periodic item runs at its next time, however far its clock must go.
// How far that is depends on the other keys of the task, so a leap would make the times of results
// depend on the partitions. All entries of a store expire within exactSteps looks after a record.
func (t *Task) keepsTimes(x *Item) bool {
	return t.order != nil && x.runs < exactSteps && !t.isSilent(x) && t.pendingAt(x) != Never
}

// HorizonOfLog returns the earliest time whose entries a late record may find in a store, if its
// operator's clock shows now. A store expires by its own entries, which depend on the other keys of
// the task. Without Ordered, a record finds all that the store still has.
func (t *Context) HorizonOfLog(store string, now int64) int64 {
	if t.order == nil {
		return order.Beginning
	}
	return t.stores.Expiry(t.stores.Slot(store)).Horizon(now)
}
