package graph

import (
	"maps"
	"slices"
)

// This file says which nodes depend on the settings of time, for the warnings of plan.

// NeedsWaits returns the joins with tables and the timers. Their results are wrong for a record
// that reaches Kafka after a later one, unless tasks wait for it.
func (g *Graph) NeedsWaits() []*Node {
	f := NewFlow(Parents|Repartitions, g.Subs...)
	lookUps := f.lookUps()
	return slices.DeleteFunc(slices.Clone(f.Nodes), func(n *Node) bool {
		joinsTable := slices.ContainsFunc(lookUps, func(x lookUp) bool { return x.node == n })
		mayMissRows := joinsTable && !n.hasWaitFor()
		needsWait := mayMissRows || f.hasKeyedTimers(n) || n.TimesOutAfter > 0
		return !needsWait
	})
}

// WindowsWithLessGrace returns the windows and joins of streams that a record which is some ms
// ahead can close too early. The wait of an InOrder upstream counts as grace.
func (g *Graph) WindowsWithLessGrace(ms int64) []*Node {
	f := NewFlow(Parents|Repartitions, g.Subs...)
	return slices.DeleteFunc(slices.Clone(f.Nodes), func(n *Node) bool {
		if n.Windows == nil {
			return true
		}
		waits := f.allowances(holdsRows, f.senders(n)...)
		maps.DeleteFunc(waits, func(in *Input, wait int64) bool { return in.Repartition || n.Windows.Grace+wait >= ms })
		return len(waits) == 0
	})
}

// JoinedTopics is a user's topic whose rows are looked up, and those of the streams that do so.
type JoinedTopics struct {
	Table   string
	Streams []string
}

// JoinedTopics returns one entry for each such table. A pattern stands for its matches only in a
// result of Resolve.
func (g *Graph) JoinedTopics() (all []JoinedTopics) {
	f := NewFlow(Parents|Repartitions, g.Subs...)
	topicsOf := func(sources []*Node) (names []string) {
		for _, in := range g.Inputs() {
			if !in.IsInternal() && slices.Contains(sources, in.Node) {
				names = append(names, in.Name)
			}
		}
		return names
	}
	streams := make(map[string][]string)
	for _, x := range f.lookUps() {
		for _, in := range f.tableSources(x) {
			for _, table := range topicsOf([]*Node{in.Node}) {
				streams[table] = append(streams[table], topicsOf(Walk(f.senders, x.node))...)
			}
		}
	}
	for _, table := range slices.Sorted(maps.Keys(streams)) {
		all = append(all, JoinedTopics{table, streams[table]})
	}
	return all
}
