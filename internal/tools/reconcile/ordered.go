package reconcile

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// With ordering, the log does say in which order partitions were read, and no other order excuses a
// difference. That holds unless a task upstream has committed that it has deviated from the log.

// orderEnds has the nodes at which the order of the log ends.
type orderEnds struct {
	inAllTasks nodes
	deviated   map[*graph.Node][]int32 // by source: the tasks that have not kept to the log
}

// findOrdered sets view.inOrder. covered has the joins that a delay has not harmed: see asof.go.
func (v *view) findOrdered(covered nodes) {
	if !v.graph.IsOrdered || v.Env.KeepsAborted {
		return
	}
	ends := orderEnds{inAllTasks: make(nodes), deviated: make(map[*graph.Node][]int32)}
	exceptions := v.graph.HarmfulExceptions(func(join *graph.Node) bool { return covered[join] })
	if v.is(withVersion) { // each version has released held records up to a time of its own
		exceptions = v.graph.OrderExceptions()
	}
	for _, x := range exceptions {
		ends.inAllTasks[x.Node] = true
	}
	for p, c := range v.after {
		in := v.inputs[p.Topic]
		if in.Pattern != nil {
			continue
		}
		isKept := v.hasKeptOrder(c.Meta)
		if v.is(withVersion) {
			theirs := v.rival[p].Meta
			isKept = isKept && v.hasKeptOrder(theirs) && recompute.LoadOf(theirs) == recompute.LoadOf(c.Meta)
		}
		if !isKept {
			ends.deviated[in.Node] = append(ends.deviated[in.Node], p.Number)
		}
		for _, n := range v.mindDelay(in, covered) {
			ends.inAllTasks[n] = true
		}
	}
	v.ends, v.inOrder = ends, make(nodes)
	isEnd := func(n *graph.Node) bool { return ends.inAllTasks[n] || ends.deviated[n] != nil }
	for _, n := range v.Nodes {
		v.inOrder[n] = !v.upstream(n).has(isEnd)
	}
}

// mindDelay returns the nodes at which order ends because the records of an input may come after
// their places. No task notes that as a deviation.
func (f *facts) mindDelay(in *graph.Input, covered nodes) []*graph.Node {
	if in.Delay == graph.NoDelay {
		return nil
	}
	behind := f.Downstream(nil, in.Node)
	if !in.IsSorted || !slices.ContainsFunc(behind, func(n *graph.Node) bool { return covered[n] }) {
		return []*graph.Node{in.Node}
	}
	return slices.DeleteFunc(behind, func(n *graph.Node) bool {
		isStateless := !keepsState(n) && n.Order == graph.AnyOrder && n.Holds == graph.HoldsNothing
		return isStateless || covered[n]
	})
}

// isInOrderAt is view.inOrder for one task of a node. All tasks of other sub-topologies feed it.
func (v *view) isInOrderAt(n *graph.Node, task int32) bool {
	return v.inOrder != nil && !v.upstream(n).has(func(m *graph.Node) bool {
		deviated := v.ends.deviated[m]
		isOfOthers := v.Sub[m] != v.Sub[n] && deviated != nil
		return v.ends.inAllTasks[m] || isOfOthers || slices.Contains(deviated, task)
	})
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
// which updates are sent. The limits of ordering leave that open for some nodes.
func (v *view) isDecided(t *target) bool {
	return v.isInOrder(t) && !v.leavesTimingOpen(t.upstream)
}

// isDecidedAt is isDecided for one node. An end of order further downstream does not change which
// records are late here.
func (v *view) isDecidedAt(n *graph.Node) bool {
	return v.inOrder[n] && !v.leavesTimingOpen(v.upstream(n))
}

func (v *view) leavesTimingOpen(up nodes) bool {
	return up.has(func(n *graph.Node) bool {
		mergesUpdates := n.Holds == graph.UntilCommit || n.Holds != graph.HoldsNothing && n.Sends == graph.Updates
		shiftsTimes := n.SetsTime && up.has(v.hasClock)
		return mergesUpdates || shiftsTimes || len(n.Globals) > 0 || v.hasPeriodicTimers(n)
	})
}

func (v *view) hasPeriodicTimers(n *graph.Node) bool {
	isPeriodic := func(p clocks.Pending) bool { return p.Node == n && p.Kind == clocks.PeriodicTimers }
	return slices.ContainsFunc(v.tasks, func(t taskFacts) bool { return slices.ContainsFunc(t.agenda, isPeriodic) })
}

// hadOnlyTimelyNudges reports whether no nudge has taken the clock of a node past a later record of
// one task. Such a nudge only does early what the place of that record would do. A task notes as a
// deviation each record that comes after a nudge has passed its place.
func (v *view) hadOnlyTimelyNudges(n *graph.Node, task int32, m *meta.Meta) bool {
	// A record whose time was set back is late before its place is. Expired rows have no place.
	mayBeSetBack := v.upstream(n.Parents...).has(func(up *graph.Node) bool { return up.IsProcessor })
	followsPlaces := !mayBeSetBack && v.TTLOf(n) <= 0 && !v.leavesTimingOpen(v.upstream(n))
	// The end of the input and the idle time of 0.3.0 move clocks without such a note.
	_, isFormer := m.Clocks[meta.IdleClock()]
	hasEnded := m.Marked().End.Goal.IsSet
	return v.is(withLog) && v.isInOrderAt(n, task) && followsPlaces && !isFormer && !hasEnded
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

// doubtDisorder is for the timers and TTLs of an ordered task that reads one source. Other
// partitions nudge them, and no recomputation shows which records came after that.
func (v *view) doubtDisorder() {
	for p, c := range v.after {
		if !c.Meta.IsOrdered() || v.hasKeptOrder(c.Meta) {
			continue
		}
		for _, n := range v.Sub[v.inputs[p.Topic].Node].Nodes {
			if v.hasClock(n) && !v.isRacy(v.upstream(n)) {
				v.raiseIn(p.Number, outOfOrder, n, n.Label())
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
