package clocks

import (
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// Remains returns what the task has left after a round. It reads all that waits, so call it only
// at rest.
func (view View) Remains() (r progress.Remains) {
	isBusy := view.agenda.steps.isUnfinished || view.calls.AreInFlight()
	r = progress.Remains{Committed: view.goals.ending.committed(), Newest: -1, IsBusy: isBusy, Sub: view.sub.ID}
	for _, x := range view.agenda.items {
		isUnused := x.kind == PeriodicTimers && !view.agenda.hasTimers(x.Node)
		if x.Time == nil || isUnused || r.IsBusy {
			continue
		}
		r.Newest = max(r.Newest, view.newestFor(x))
		if w, ok := view.waitingIn(x); ok {
			r.Waiting = append(r.Waiting, w)
		}
	}
	return r
}

// newestFor returns the time to which the input has brought an item; -1 if it has had none.
func (view View) newestFor(x *Item) int64 {
	g := view.limits.gateOf(x.Time)
	newest := max(x.Time.Now(), view.limits.newestKnown(g, g.Lenders(false)))
	if x.kind == HeldResults || !view.sources.distrusts(newest) {
		return newest
	}
	// No filter keeps a record of next year from the clocks of TTLs and timers. As the goal of all
	// tasks, its time would empty their tables. See TestBatchIgnoresAFilteredRecordOfNextYear.
	trusted, _ := view.limits.ownNewest(g.Lenders(false), view.sources.trustedTime,
		func(*graph.Node) int64 { return -1 })
	if x.kind == KeyedTimers && x.Due() != Never {
		return max(trusted, 0) // without any time, no round would follow
	}
	return trusted
}

// waitingIn returns the results of an item that the end of the input waits for, if there are any.
func (view View) waitingIn(x *Item) (w progress.Waiting, ok bool) {
	if x.Last == nil || x.Due() == Never {
		return w, false
	}
	last := x.Last()
	if last < 0 {
		return w, false
	}
	// What is overdue is sent when the clock next moves.
	goalFor := func(due int64) int64 { return view.limits.gateOf(x.Time).GoalFor(max(due, x.Time.Now()+1)) }
	w = progress.Waiting{Node: x.Node.Label(), Depth: view.env.Plan.Depth(x.holder), First: goalFor(x.Due()),
		Last: goalFor(last), AreTimers: x.kind == KeyedTimers}
	return w, w.Last != Never
}
