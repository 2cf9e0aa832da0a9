package reconcile

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/tools/diff"
	"github.com/kolkstreams/kolk/internal/tools/recompute"
)

// With Ordered, the log does say in which order partitions were read, and no other order excuses a
// difference. That holds unless a task upstream has committed that it has deviated from the log.

// findOrdered sets view.inOrder.
func (j *job) findOrdered(v *view) {
	if !j.graph.IsOrdered || j.Env.KeepsAborted {
		return
	}
	ends := make(nodes)
	for _, x := range j.graph.OrderExceptions() {
		ends[x.Node] = true
	}
	for p, c := range v.after {
		in := j.inputs[p.Topic]
		if in.Pattern != nil {
			continue
		}
		isKept := in.Delay == graph.NoDelay && j.hasKeptOrder(c.Meta)
		if j.hasRival {
			theirs := v.rival[p].Meta
			isKept = isKept && j.hasKeptOrder(theirs) && recompute.LoadOf(theirs) == recompute.LoadOf(c.Meta)
		}
		ends[in.Node] = ends[in.Node] || !isKept
	}
	v.inOrder = make(nodes)
	for _, n := range j.Nodes {
		v.inOrder[n] = !j.upstream(n).has(func(m *graph.Node) bool { return ends[m] })
	}
}

// hasKeptOrder reports whether a task has gone by the log since the start of the comparison.
func (j *job) hasKeptOrder(m meta.Meta) bool {
	since := j.Copied
	if j.Start != nil {
		since = j.Start.Created
	}
	at, hasDeviated := m.Marks.Time(meta.DisorderMark)
	isRecent := hasDeviated && at >= since.UnixMilli()-meta.ClockSkew
	return m.IsOrdered() && !m.Marks.LacksTimes && !isRecent
}

// isInOrder reports whether the log decides the order of all that leads to the rows of a target.
// Nothing sorts a user's topic, so the last event of a key may still come from any task.
func (v *view) isInOrder(t *target) bool {
	return v.inOrder != nil && !t.isAsked && !t.upstream.has(func(n *graph.Node) bool { return !v.inOrder[n] })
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
func (j *job) doubtDisorder(v *view) {
	for p, c := range v.after {
		if !c.Meta.IsOrdered() || j.hasKeptOrder(c.Meta) {
			continue
		}
		for _, n := range j.Sub[j.inputs[p.Topic].Node].Nodes {
			if j.hasClock(n) && !j.isRacy(j.upstream(n)) {
				v.doubts.add(n, "not all records have reached %q in the order of the log; %s", n.Label(), useSavepoint)
			}
		}
	}
}
