package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// describeDelays returns Plan.Delays.
func describeDelays(g *graph.Graph) (lines []string) {
	f := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Links, g.Subs...)
	for _, n := range f.Nodes {
		results := timedResults(g, n)
		if results == "" {
			continue
		}
		if d := slowestPath(f, n, make(map[*graph.Node]delay)); d.ms > 0 {
			lines = append(lines, fmt.Sprintf("%s can be delayed by up to %s of event time, by %s.",
				results, durationText(d.ms), namesAndPlacesOf(g, d.by)))
		}
		calls := slices.DeleteFunc(f.Upstream(nil, n), func(x *graph.Node) bool { return x.Holds != graph.UntilAnswer })
		if len(calls) > 0 {
			lines = append(lines, fmt.Sprintf("%s can be delayed for as long as calls of %s are in flight or retried.",
				results, namesAndPlacesOf(g, calls)))
		}
	}
	return lines
}

// timedResults names what a node sends when event time passes. It is empty for other nodes.
func timedResults(g *graph.Graph, n *graph.Node) string {
	switch {
	case n.Sends == graph.Finals:
		return "Final results of " + namesOf(g, n.Parents)
	case n.Holds == graph.UntilTimers:
		return "Any event-time timers of " + n.Label()
	case n.Holds == graph.UntilEventTime && !n.Sorts() && longestHold(n) > 0:
		return "Results that wait in " + namesOf(g, []*graph.Node{n})
	}
	return ""
}

// delay is how long the operators along a path can hold the watermark back.
type delay struct {
	ms int64
	by []*graph.Node
}

// slowestPath returns the longest delay upstream of a node. known has the nodes visited so far.
func slowestPath(f *graph.Flow, n *graph.Node, known map[*graph.Node]delay) delay {
	slowest, isKnown := known[n]
	if isKnown {
		return slowest
	}
	known[n] = delay{} // a cycle counts once
	for _, parent := range f.Before[n] {
		if parent == n.Returns {
			continue
		}
		for n.Regroups && parent.IsRowByRow { // filters and maps may follow its Final
			parent = parent.Parents[0]
		}
		d, hold, holder := slowestPath(f, parent, known), longestHold(parent), parent
		if parent.Sends == graph.Finals {
			holder = parent.Parents[0] // users know the aggregation
		}
		if n.Regroups { // both windows end together
			hold = holder.Grace
		}
		if hold > 0 {
			d = delay{span.Add(d.ms, hold), append(slices.Clip(d.by), holder)}
		}
		if d.ms > slowest.ms {
			slowest = d
		}
	}
	known[n] = slowest
	return slowest
}

// longestHold returns how far the results of a node can be behind its input, in ms.
func longestHold(n *graph.Node) int64 {
	switch {
	case n.TimesOutAfter > 0:
		return n.TimesOutAfter
	case n.Waits > 1: // a single ms only says that the node sends after a deadline, and not at it
		return n.Waits
	case n.Earliest == nil || n.Regroups:
		return 0
	}
	// Earliest is furthest behind just before a window closes. Calendar windows differ in length, so
	// this looks at enough of them for a year of days.
	var longest int64
	at := time.Now().UnixMilli()
	for range 366 {
		earliest := n.Earliest(at)
		for step := int64(1) << 36; step > 0; step /= 2 {
			if n.Earliest(at+step) == earliest {
				at += step
			}
		}
		longest = max(longest, span.Sub(at, earliest))
		at++
	}
	return longest
}

// durationText rounds off the single ms that inclusive and exclusive bounds add.
func durationText(ms int64) string {
	const year = 365 * 24 * time.Hour
	if years := ms / year.Milliseconds(); years >= 100 { // a Duration would soon overflow
		return fmt.Sprintf("%d years", years)
	}
	d := time.Duration(ms) * time.Millisecond
	if ms > 100 {
		d = d.Round(10 * time.Millisecond)
	}
	return d.String()
}
