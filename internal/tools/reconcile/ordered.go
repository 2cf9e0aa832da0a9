package reconcile

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// With Ordered, the log does say in which order partitions were read, and no other order excuses a
// difference. That holds unless a task upstream has committed that it has deviated from the log.

// findOrdered sets view.inOrder.
func (v *view) findOrdered() {
	if !v.graph.IsOrdered || v.Env.KeepsAborted {
		return
	}
	ends := make(nodes)
	for _, x := range v.graph.OrderExceptions() {
		ends[x.Node] = true
	}
	for p, c := range v.after {
		in := v.inputs[p.Topic]
		if in.Pattern != nil {
			continue
		}
		isKept := in.Delay == graph.NoDelay && v.hasKeptOrder(c.Meta)
		if v.is(withVersion) {
			theirs := v.rival[p].Meta
			isKept = isKept && v.hasKeptOrder(theirs) && recompute.LoadOf(theirs) == recompute.LoadOf(c.Meta)
		}
		ends[in.Node] = ends[in.Node] || !isKept
	}
	v.inOrder = make(nodes)
	for _, n := range v.Nodes {
		v.inOrder[n] = !v.upstream(n).has(func(m *graph.Node) bool { return ends[m] })
	}
}

// hasKeptOrder reports whether a task has gone by the log since the start of the comparison.
func (f *facts) hasKeptOrder(m meta.Meta) bool {
	since := f.Copied
	if f.Start != nil {
		since = f.Start.Created
	}
	at, hasDeviated := m.Marked().Order.Disorder.Get()
	isRecent := hasDeviated && at >= since.UnixMilli()-meta.ClockSkew
	return m.IsOrdered() && !m.Marks.LacksTimes && !isRecent
}

// isInOrder reports whether the log decides the order of all that leads to the rows of a target.
// Nothing sorts a user's topic, so the last event of a key may still come from any task.
func (v *view) isInOrder(t *target) bool {
	return v.inOrder != nil && !t.isAsked && !t.upstream.has(func(n *graph.Node) bool { return !v.inOrder[n] })
}

// isDecided reports whether the log also decides which records are late on the way to a target, and
// which updates are sent. The limits of Ordered leave that open for some nodes.
func (v *view) isDecided(t *target) bool {
	return v.isInOrder(t) && !t.upstream.has(func(n *graph.Node) bool {
		mergesUpdates := n.Holds == graph.UntilCommit || n.Holds != graph.HoldsNothing && n.Sends == graph.Updates
		shiftsTimes := n.SetsTime && t.upstream.has(v.hasClock)
		return mergesUpdates || shiftsTimes || len(n.Globals) > 0 || v.hasPeriodicTimers(n)
	})
}

func (v *view) hasPeriodicTimers(n *graph.Node) bool {
	isPeriodic := func(p engine.Pending) bool { return p.Node == n && p.Kind == engine.PeriodicTimers }
	return slices.ContainsFunc(v.tasks, func(t taskFacts) bool { return slices.ContainsFunc(t.agenda, isPeriodic) })
}

// outOfOrder returns those of some nodes that are not in inOrder.
func (v *view) outOfOrder(all []*graph.Node) []*graph.Node {
	if v.inOrder == nil {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(n *graph.Node) bool { return v.inOrder[n] })
}

// isOneSided reports whether a row is absent on one side.
func isOneSided(r diff.Row) bool { return r.Want == nil || r.Got == nil }

// doubtDisorder is for the timers and TTLs of an Ordered task that reads one source. Other
// partitions nudge them, and no recomputation shows which records came after that.
func (v *view) doubtDisorder() {
	for p, c := range v.after {
		if !c.Meta.IsOrdered() || v.hasKeptOrder(c.Meta) {
			continue
		}
		for _, n := range v.Sub[v.inputs[p.Topic].Node].Nodes {
			if v.hasClock(n) && !v.isRacy(v.upstream(n)) {
				v.raise(outOfOrder, n, n.Label())
			}
		}
	}
}

// doubtExpiry is for a TTL whose records came in order. A delete only takes a row away, but state
// that is computed from such rows, as a distinct count is, gets another value.
func (v *view) doubtExpiry(n *graph.Node) {
	v.raise(expiryByNudge, n, n.Label()).concerns = isOneSided
	for _, m := range v.Downstream(nil, v.After[n]...) {
		isOwn := slices.Contains(n.Together, m.WrittenStore)
		isException := !v.inOrder[m] && m.Order != graph.AnyOrder
		if isOwn || isException {
			v.doubts = append(v.doubts, &doubt{kind: expiryByNudge, node: m, why: expiryByNudge.say(n.Label())})
		}
	}
}
