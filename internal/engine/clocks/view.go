package clocks

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/carried"
	"github.com/kolkstreams/kolk/internal/engine/drops"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// View answers what reports show. It changes no clock, limit or goal.
//
// The methods that return items or their holds read stores, which may panic. So a task offers those
// only within engine.Inspect.
type View struct {
	*host
	sources *sources
	agenda  *agenda
	limits  *limits
	goals   *goals
}

// NudgedTo returns the latest time to which a nudge has moved a clock, in ms; -1 if none has.
func (view View) NudgedTo() int64 { return *view.agenda.nudged }

// Newest returns the largest PartitionTime, or -1.
func (view View) Newest() int64 { return view.agenda.newest }

// PartitionTime returns how far the records of an input have moved the task's clocks, in ms.
func (view View) PartitionTime(input int) int64 { return view.sources.partitionTime(input) }

// OldestTaken returns the least event time of the records since the last commit, or Never.
func (view View) OldestTaken() int64 { return view.agenda.oldestTaken }

// FurthestGoal returns how far the end of the input has asked the task to advance, or -1.
func (view View) FurthestGoal() int64 { return view.goals.ending.furthestGoal() }

// NextStepToGoal returns the event time to which Clocks.StepToGoal would advance, or Never.
func (view View) NextStepToGoal() int64 { return view.goals.nextStop() }

// Timer returns the kind of the timer whose function runs, or 0.
func (view View) Timer() Kind { return view.agenda.inTimer }

// HasClocks reports whether the task has any clock.
func (view View) HasClocks() bool {
	return slices.ContainsFunc(view.limits.gates, func(g *gate) bool { return g.time != nil })
}

// StoreTimes says how far a store that is a state.Ageing has come. Uncommitted writes count.
func (view View) StoreTimes(slot int) state.Times {
	written, o := int64(-1), view.agenda.writers[slot]
	if o != nil {
		written = o.Now()
		if written < 0 { // a watermark has held the clock back since its first record
			written = o.Received()
		}
	}
	return view.stores.Expiry(slot).Times(o != nil, written)
}

// TimeOfNewRow returns the event time of a row that a correction adds; -1 if the task has none.
func (view View) TimeOfNewRow(slot int) int64 {
	// Nudges move the clock of a TTL past stream time. A row with that time could be expired
	// already.
	if c := view.agenda.storeClocks[slot]; c != nil {
		return max(view.agenda.streamTime, *c.now)
	}
	return view.agenda.streamTime
}

// Lateness compares the event time of a dropped record with the clocks.
func (view View) Lateness(at int64) drops.Lateness {
	return drops.Lateness{Behind: view.agenda.streamTime - at, FollowsNudge: view.isNudgedPast(at),
		End: *view.goals.ending.goal}
}

// isNudgedPast reports whether a clock is past a time, but no further than the last nudge. Once
// records have moved it further, a record of that time would be late without the nudge too.
func (view View) isNudgedPast(at int64) bool {
	for _, o := range view.agenda.times {
		if at < o.Now() && o.Now() <= view.NudgedTo() {
			return true
		}
	}
	return false
}

// ReachedBy returns the event time that a node has reached; zero without a clock or a record.
// Clocks by which stores only forget do not count.
func (view View) ReachedBy(n *graph.Node) time.Time {
	at := int64(-1)
	if c := view.agenda.processors[n]; c != nil {
		at = c.Now()
	}
	for _, g := range view.limits.gates {
		if g.node == n && g.time != nil && !g.time.ofTask {
			at = max(at, g.time.Now())
		}
	}
	if at < 0 {
		return time.Time{}
	}
	return time.UnixMilli(at)
}

// ClocksIn returns the times that committed offsets of the task's inputs have for its clocks.
func (view View) ClocksIn(committed []meta.Meta) map[string]int64 {
	all := make(map[string]int64)
	for _, g := range view.limits.gates {
		if g.time == nil {
			continue
		}
		at := int64(-1)
		for i := range committed {
			m := &committed[i]
			if g.time.ofTask {
				at = max(at, m.TimeOf(g.name))
			} else {
				ofOperator, _ := carried.ClockIn(view.sub, g.time.name, m)
				at = max(at, ofOperator)
			}
		}
		all[g.name] = at
	}
	return all
}

// IsMisled reports whether an input has records of the present, while a record of the future has
// moved a clock by which they are judged: in this task, or downstream.
func (view View) IsMisled(input int) bool {
	if view.sources.trust.present[input] < 0 || !view.sources.isFuture(view.queues.PartitionTime(input)) {
		return false
	}
	hasLimitedOperators := view.hasPlannedLimits && len(view.agenda.times) > 0
	usesStreamTime := firstDue(view.agenda.onStream()) != Never || hasLimitedOperators
	if usesStreamTime {
		return true
	}
	countsAsAhead := view.env.AheadRecords > 0 && view.sources.isFuture(view.sources.trustedTime(input))
	return countsAsAhead ||
		slices.ContainsFunc(view.agenda.times, func(o *Clock) bool { return view.sources.isFuture(o.Received()) })
}

// Pending is work of a node that has results.
type Pending struct {
	Node *graph.Node
	Kind Kind
	Due  int64 // ms, by the clock of the kind; Never if nothing waits now
}

// Agenda returns all work with results that the task has or may get.
func (view View) Agenda() (all []Pending) {
	add := func(items []*Item) {
		for _, x := range items {
			if x.Node != nil && !view.agenda.isSilent(x) && x.kind != PeriodicTimers {
				all = append(all, Pending{x.Node, x.kind, view.agenda.pendingAt(x)})
			}
		}
	}
	add(view.agenda.of(HeldResults))
	for _, c := range view.calls.All() {
		due := int64(0) // as soon as a call ends
		if c.IsEmpty() {
			due = Never
		}
		all = append(all, Pending{c.Node(), CallResults, due})
	}
	add(view.agenda.span(KeyedTimers, KeyedWallTimers))
	for _, tm := range view.agenda.timers {
		switch {
		case tm.stopped:
		case tm.kind.IsOnWall():
			all = append(all, Pending{tm.node, tm.kind, tm.due})
		case tm.item.Time.Now() >= 0: // a timer that has not fired yet is due at any time
			all = append(all, Pending{tm.node, tm.kind, max(tm.due, tm.item.Time.Now())})
		}
	}
	// A replay fires no such timer. It must also learn of one that a later record has stopped.
	for _, n := range view.sub.Nodes {
		isListed := func(p Pending) bool { return p.Node == n && p.Kind == PeriodicWallTimers }
		if c := view.agenda.processors[n]; c != nil && c.hasUsedWall && !slices.ContainsFunc(all, isListed) {
			all = append(all, Pending{n, PeriodicWallTimers, Never})
		}
	}
	return all
}
