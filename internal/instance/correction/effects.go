package correction

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
)

// Remainder is a place that may keep the data of an erased key.
type Remainder struct {
	Place string `json:"place"`
	Until string `json:"until"`
}

// mostShown is the length of Plan.Before.
const mostShown = 20

// describe completes the plan.
func (x *correction) describe() {
	p := &x.plan
	p.Digest, p.Rows = x.digest(), make(map[string]int)
	var tables []*graph.Node
	for _, t := range x.targets {
		p.Rows[t.Decl.Name] = len(t.found)
		if table, ok := x.sub.Tables[t.Decl.Name]; ok {
			tables = append(tables, table.Node)
		}
	}
	d := x.main.Decl
	for _, f := range x.main.found {
		if d.Layout.IsInternal || d.IsAuxiliary(f.Key) {
			continue
		}
		if d.Layout.Form == state.ByVersion {
			f.At = f.Lo
		}
		if p.Entries++; p.Entries <= mostShown {
			row, _ := x.main.Row(d.Join(f.Key, f.Lo, f.Hi), f.Value, f.At) // raw if it cannot be decoded
			p.Before = append(p.Before, row)
		}
	}
	if x.Op == Set {
		p.Value, _ = x.main.Value.JSON(x.value)
	} else {
		p.Remains, p.Lookups, p.Awaits = x.remains(), x.lookups, x.awaited()
	}
	warn := func(applies bool, text string) {
		if applies {
			p.Warnings = append(p.Warnings, text)
		}
	}
	table, isTable := x.sub.Tables[d.Name]
	flow := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads|graph.Choices, x.in.Cluster().Graph.Subs...)
	var streamFed []string
	p.Downstream, streamFed = x.downstream(flow, flow.Downstream(nil, tables...))
	for _, other := range x.beside {
		warn(x.Op == Erase, fmt.Sprintf("the processor's store %q is left out, and was not looked at; --all-stores takes "+
			"the key from each store with keys of this type", other.Name))
		warn(x.Op == Set && !x.isProcessor && !other.MayLag && other.Layout.IsInternal,
			fmt.Sprintf("store %q of the same operator stays as it is", other.Name))
	}
	warn(d.Layout.IsByID, "this store has ids in place of keys, so the argument counts as an id; a record with this id "+
		"passes again")
	warn(d.Layout.IsInternal && !d.Layout.IsByID, "what waits in this store is not sent, except for deletes")
	warn(table.Subtracts && x.Op == Erase, "the table upstream was not looked at: if it still has a row of the group, "+
		"the next aggregate will be wrong")
	warn(x.isProcessor, "a processor writes this store: it is not told of the correction, and nothing is sent downstream")
	warn(table.IsDerived, "these rows are computed from another table, whose next update replaces the correction or "+
		"builds on it; if that table is wrong too, correct only that one")
	warn(isTable && x.main.IsWindowed(), "Final does not send a closed window again: correct its result where it went")
	warn(len(streamFed) > 0, "a stream of updates feeds "+strings.Join(streamFed, ", ")+", where the correction is "+
		"at most one more event, and earlier events stay")
	warn(slices.ContainsFunc(x.sub.Nodes, func(n *graph.Node) bool { return slices.Contains(n.Lookups, d.Name) }),
		"if a stream is joined with this table, its earlier records are not joined again")
	warn(x.IsAtLeastOnce && len(p.Downstream) > 0, "at-least-once, a failed commit can send the update twice")
}

// awaited returns Plan.Awaits.
func (x *correction) awaited() (topics []string) {
	c := x.in.Cluster()
	flow, sorts := graph.NewFlow(graph.Parents|graph.Repartitions, c.Resolved().Subs...), false
	upstream := flow.Upstream(nil, flow.Writers[x.main.Decl.Name]...)
	for _, sub := range c.Resolved().UpstreamFirst() {
		for _, in := range sub.Inputs {
			if in.Repartition && slices.Contains(upstream, in.Node) {
				topics, sorts = append(topics, in.Full(c.Application)), sorts || in.HasUnsorted
			}
		}
	}
	if !sorts {
		return nil
	}
	return topics
}

// downstream returns the stores and the user's topics that updates reach, and those of the stores
// that take them as events.
func (x *correction) downstream(flow *graph.Flow, nodes []*graph.Node) (all, streamFed []string) {
	for _, sub := range x.in.Cluster().Graph.Subs {
		for _, d := range sub.Stores {
			isReached := slices.ContainsFunc(flow.Writers[d.Name], func(n *graph.Node) bool { return slices.Contains(nodes, n) })
			if isReached && !x.changes(d) && !d.Derived {
				if all = append(all, "store "+d.Name); !sub.Tables[d.Name].IsDerived && getsStream(flow, d) {
					streamFed = append(streamFed, "store "+d.Name)
				}
			}
		}
		for _, out := range sub.Outputs {
			if slices.Contains(nodes, out.Node) && !out.Repartition {
				all = append(all, "topic "+out.Name)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all), streamFed
}

// getsStream reports whether the operator of a store gets anything but the updates of tables.
func getsStream(flow *graph.Flow, d *state.Decl) bool {
	isOutside := func(n *graph.Node) bool { return !slices.Contains(n.Together, d.Name) }
	return slices.ContainsFunc(flow.Upstream(isOutside, flow.Writers[d.Name]...), func(n *graph.Node) bool {
		return isOutside(n) && n.Sends != graph.Updates
	})
}

func (x *correction) changes(d *state.Decl) bool {
	return slices.ContainsFunc(x.targets, func(t *target) bool { return t.Decl.Name == d.Name })
}

// remains lists all that may have the data. Keys change along a topology, so nothing is left out.
func (x *correction) remains() (all remainders) {
	c := x.in.Cluster()
	var stores, own, changelogs, windowed []string
	for _, sub := range c.Resolved().Subs {
		for _, d := range sub.Stores {
			if !x.changes(d) {
				stores = append(stores, d.Name)
			}
		}
	}
	for _, g := range c.Graph.Globals {
		stores = append(stores, g.Store.Name)
	}
	for _, t := range x.targets {
		own = append(own, t.Decl.Name)
		if changelogs = append(changelogs, t.Changelog); t.IsWindowed() {
			windowed = append(windowed, t.Changelog)
		}
	}
	all.add("other stores:", stores, "the key is erased there too, or expires")
	all.addTopics(c)
	all.add("values and members of other keys in:", own, "those change, as when the row upstream is erased")
	all.add("changelogs:", changelogs, untilCompacted)
	all.add("windows that have expired:", windowed, "their retention ends, and their segments on disk are dropped")
	all.addCopies(c)
	return all
}

// OutsideStores lists what may have the data of a key that no store has any more.
func OutsideStores(c *cluster.Cluster) []Remainder {
	all := remainders{{"earlier records of the changelogs", untilCompacted}}
	all.addTopics(c)
	all.addCopies(c)
	return all
}

const untilCompacted = "they are compacted; max.compaction.lag.ms bounds that while records come"

type remainders []Remainder

func (all *remainders) add(what string, names []string, until string) {
	if slices.Sort(names); len(names) > 0 {
		*all = append(*all, Remainder{what + " " + strings.Join(slices.Compact(names), ", "), until})
	}
}

func (all *remainders) addTopics(c *cluster.Cluster) {
	var inputs, outputs, internal []string
	for _, sub := range c.Resolved().Subs {
		for _, in := range sub.Inputs {
			if in.Repartition {
				internal = append(internal, in.Full(c.Application))
			} else if !in.IsInternal() {
				inputs = append(inputs, in.Name)
			}
		}
		for _, out := range sub.Outputs {
			if !out.Repartition {
				outputs = append(outputs, out.Name)
			}
		}
	}
	for _, g := range c.Graph.Globals {
		inputs = append(inputs, g.Topic)
	}
	all.add("inputs:", inputs, "their retention ends; new records bring the key back")
	all.add("outputs and their readers:", outputs, "their retention ends, or a tombstone is compacted")
	all.add("repartition topics:", internal, "kolk deletes the processed records")
	all.add("dropped records:", []string{graph.DroppedTopic(c.Application)},
		"its retention ends; `dlq` leaves out those that have this key")
}

func (all *remainders) addCopies(c *cluster.Cluster) {
	all.add("a hash of the key:", []string{control.Topic(c.Application)}, "the topic is deleted")
	*all = append(*all,
		Remainder{"state directories, also of standbys, and the copies that new instances take of them",
			"a minute after their files are compacted, or you delete them"},
		Remainder{"dead letters, earlier savepoints, dual runs, errors in logs and in the failures topic", "you delete them"})
}
