package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/internal/state"
)

// An aggregate of a grouped table gets only changes. If it is younger than its table, it lacks the
// rows of that moment, and still subtracts them when they change. Every start finds that in the
// offsets, from Part.Since of the stores and of the repartition topics upstream of them.

// groupedTables compares the aggregates of grouped tables with their tables.
type groupedTables struct {
	*comparison
	flow   *graph.Flow
	counts map[string]int32
	all    []meta.Committed                // of the group
	older  map[string]map[meta.Clock]int64 // Result.Older
}

// noteMissingRows adds a notice for each aggregate that is younger than its table.
func (r *comparison) noteMissingRows(out *Result, counts map[string]int32, all []meta.Committed) {
	out.Older = make(map[string]map[meta.Clock]int64)
	x := groupedTables{r, graph.NewFlow(graph.Parents|graph.Repartitions, r.graph.Subs...), counts, all, out.Older}
	isStream := func(n *graph.Node) bool { return n.Sends == graph.Events }
	for _, group := range x.flow.Nodes {
		if !group.GroupsRows {
			continue
		}
		tables := storedTables(x.flow.Upstream(isStream, group))
		for _, aggregate := range storedTables(x.flow.Downstream(isStoredTable, group)) {
			since, lacksRows := x.lacksRows(aggregate, tables)
			if !lacksRows {
				continue
			}
			name := aggregate.WrittenStore
			for i, n := range out.Notices {
				if n.Kind == notice.NewState && slices.Contains(aggregate.Together, n.Store) {
					out.Notices[i].Remedy = r.repair(name) // also for its internal stores
				}
			}
			out.Notices = append(out.Notices, notice.Notice{Kind: notice.MissingRows, Store: name,
				Subject: "rows of store " + name, Remedy: r.repair(name),
				Problem: fmt.Sprintf("it aggregates a table, but lacks the rows that the table had at %s, "+
					"so their groups are wrong until a backfill", time.UnixMilli(since).UTC().Format(time.RFC3339))})
		}
	}
}

func isStoredTable(n *graph.Node) bool { return n.Sends == graph.Updates && n.WrittenStore != "" }

func storedTables(nodes []*graph.Node) []*graph.Node {
	return slices.DeleteFunc(nodes, func(n *graph.Node) bool { return !isStoredTable(n) })
}

// lacksRows reports whether some tables had rows when an aggregate began, and returns that time.
func (x groupedTables) lacksRows(aggregate *graph.Node, tables []*graph.Node) (since int64, lacks bool) {
	since, now := x.period(aggregate)
	if since < 0 || len(tables) == 0 {
		return since, false
	}
	var began []int64
	lives := []int64{x.life(aggregate)}
	for _, table := range tables {
		at, _ := x.period(table)
		if table.NeedsWholeTopic && !x.hasMovedOffsets() {
			at = -1 // its rows are in the topic, even if its store is new
		}
		began, lives = append(began, at), append(lives, x.life(table))
	}
	isOlder := slices.Min(began) < 0 || slices.Max(began) < since
	haveExpired := slices.Min(lives) > 0 && now-since > slices.Max(lives)
	return since, isOlder && !haveExpired
}

// hasMovedOffsets reports whether Since may stand for an accepted gap, and not for a new store.
func (x groupedTables) hasMovedOffsets() bool {
	return slices.ContainsFunc(x.all, func(c meta.Committed) bool {
		return c.Meta.Clocks[meta.GapMoved.Clock()] > 0 || c.Meta.Clocks[meta.GapAbsent.Clock()] > 0
	})
}

// life returns for how many ms the stores of an operator keep an entry; 0 if none expires.
func (x groupedTables) life(n *graph.Node) (longest int64) {
	for _, d := range x.flow.Sub[n].Stores {
		if slices.Contains(n.Together, d.Name) {
			longest = max(longest, d.Life())
		}
	}
	return longest
}

// period returns the event time from which on the store of a node has all records, and the newest
// one that it has got. since is -1 if no record is missing.
func (x groupedTables) period(n *graph.Node) (since, now int64) {
	s, d := x.flow.Sub[n], x.flow.StoreOf(n)
	slot := slices.Index(s.Stores, d)
	since, now = -1, -1
	for partition := range s.Tasks(x.app, x.counts) {
		for i, c := range x.past.Task(s, partition) {
			if c.Known && s.Inputs[i].Feeds(slot) {
				since = max(since, c.Since(meta.NameHash(d.Full()), d.Own))
				now = max(now, c.Meta.PartitionTime)
			}
		}
	}
	if meta.IsBackfilled(d, x.all) {
		return since, now
	}
	for _, in := range s.Inputs {
		if at, isAdded := x.added[in.Full(x.app)]; isAdded && in.Feeds(slot) {
			since = max(since, x.sinceBeforeRenaming(d, in, at))
		}
	}
	return since, now
}

// sinceBeforeRenaming returns Since of a store whose repartition topic was added at some time. The
// store is older if that topic has replaced another one, as when Shared is added or removed.
func (x groupedTables) sinceBeforeRenaming(d *state.Decl, in *graph.Input, added int64) int64 {
	own := graph.Topic{Name: cmp.Or(d.OldName, d.Name), Version: d.Version, Repartition: true}
	clock := meta.OlderClock(d.Full(), in.Full(""))
	var earlier []int64
	for _, c := range x.all {
		if at, ok := c.Meta.Clocks[clock]; ok {
			earlier = append(earlier, at-1)
		}
		isOtherInput := !slices.Contains(c.Meta.Inputs, meta.NameHash(in.Full(x.app)))
		if p := c.Meta.Part(meta.NameHash(d.Full())); p != nil && isOtherInput {
			earlier = append(earlier, p.Since)
		}
		// The offsets of the former topic expire, but its writers keep listing it.
		if p := c.Meta.Part(meta.NameHash(own.Full(""))); p != nil && own.Full("") != in.Full("") {
			earlier = append(earlier, p.Since)
		}
	}
	if len(earlier) == 0 {
		return added
	}
	since := slices.Max(earlier)
	if x.older[d.Name] == nil {
		x.older[d.Name] = make(map[meta.Clock]int64)
	}
	x.older[d.Name][clock] = since + 1
	return since
}
