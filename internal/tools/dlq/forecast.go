package dlq

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/repair"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance/correction"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/state"
)

// forecast says what a replay would do, from the graph and the committed clocks. It calls no
// function of the user, so it takes every branch for one that the record passes.
type forecast struct {
	c       *admin.Client
	catalog *text.Catalog
	inputs  map[string]input
	// near stays within a task. far also goes through the topics that have a watermark.
	near, far    *graph.Flow
	times        map[uint32]map[int32]int64 // stream times, by store and partition
	routes       map[routeKey]*route
	lock         string // see meta.Meta.Lock
	backfills    *backfills
	backfillable map[*graph.Node]bool // see canBackfill
	situation    repair.Situation
	// inputTimes has the latest event time that was read, by topic.
	inputTimes map[string]int64
	offsets    cluster.GroupOffsets
	// These ask the brokers when a letter first needs them.
	changelogs func() (kadm.TopicDetails, error)
	moved      func() (string, error)
	heir       func() (pause.Heir, error)
	settings   func() map[string]cluster.Settings // of the inputs
}

// input is a topic that the application reads. Without a topology, sub and node are nil.
type input struct {
	partitions int32
	isInternal bool
	// If Build sorts the topic through one of its own, sub and node read that. copier has the nodes
	// that fill it.
	sub        *graph.Sub
	node       *graph.Node
	copier     []*graph.Node
	hasOwnTime bool
}

func newForecast(ctx context.Context, c *admin.Client, catalog *text.Catalog) (*forecast, error) {
	f := &forecast{c: c, catalog: catalog, inputs: map[string]input{}, times: map[uint32]map[int32]int64{},
		routes: map[routeKey]*route{}, inputTimes: map[string]int64{}, backfillable: map[*graph.Node]bool{}}
	f.situation = c.Repairs
	f.situation.IsCorrected = correction.Corrected(ctx, c.Cluster)
	f.changelogs = sync.OnceValues(func() (kadm.TopicDetails, error) { return listChangelogs(ctx, c) })
	f.moved = sync.OnceValues(f.whyMoved)
	f.heir = sync.OnceValues(func() (pause.Heir, error) { return pause.FindHeir(ctx, c.Cluster, 10*time.Second) })
	f.settings = sync.OnceValue(func() map[string]cluster.Settings {
		all, _ := cluster.ReadSettings(ctx, c.Client, slices.Collect(maps.Keys(f.inputs))...) // see Letter.isCompacted
		return all
	})
	offsets, err := c.Committed(ctx, false)
	f.offsets = offsets
	for _, o := range offsets {
		f.lock = cmp.Or(f.lock, o.Meta.Lock())
		f.inputTimes[o.Topic] = max(f.inputTimes[o.Topic], o.Meta.PartitionTime)
		for _, p := range o.Meta.Parts {
			if f.times[p.Name] == nil {
				f.times[p.Name] = make(map[int32]int64)
			}
			f.times[p.Name][o.Partition] = max(f.times[p.Name][o.Partition], p.StreamTime())
		}
	}
	for _, o := range offsets {
		if !c.HasTopology() {
			isListed := f.times[admin.Topic{Name: o.Topic}.PartName(c.Application)] != nil
			f.inputs[o.Topic] = input{partitions: o.Partition + 1,
				isInternal: isListed && strings.HasPrefix(o.Topic, c.Application+"-")}
		}
	}
	subs := c.Resolved().Subs
	f.near = graph.NewFlow(graph.Parents, subs...)
	f.far = graph.NewFlow(graph.Parents|graph.Repartitions|graph.Links, subs...)
	f.backfills = findBackfills(ctx, c, f.far, offsets)
	for _, s := range subs {
		for _, in := range s.Inputs {
			topic := in.Full(c.Application)
			if c.Topics.IsMissing(topic) {
				continue
			}
			x := input{partitions: c.Topics.Count(topic), isInternal: in.IsInternal(), sub: s, node: in.Node,
				hasOwnTime: in.HasOwnTime}
			if in.SortedBy != nil {
				x.sub, x.node, x.copier = f.near.Sub[in.SortedBy.Node], in.SortedBy.Node, s.Nodes
			}
			f.inputs[topic] = x
		}
	}
	return f, err
}

type routeKey struct {
	topic, node, reason, enteredAs string
	// mayEnter is set if the deduplications that run now have seen the record when it failed. Else
	// they may have seen it succeed, or never.
	mayEnter bool
}

// route is what holds for all letters of one routeKey.
type route struct {
	warnings []string
	isRisky  bool
	isHeld   bool // a replay would be dropped for a cause that lies in the deployment, not in the letter
	// The stores that drop late records: in the task, and downstream of repartition topics.
	near, far []*state.Decl
	lookups   []lookup
	place     int64       // see current.Copy
	failed    *graph.Node // the source if it is not known; nil if a replay would not pass it
	// ends has the first node with an effect on each way, unless it takes the record for a duplicate.
	ends           []*graph.Node
	isJudged       bool   // ends is known
	scope, reentry string // see course
}

func (r *route) warn(isRisky bool, format string, args ...any) {
	r.isRisky = r.isRisky || isRisky
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.warnings, text) {
		r.warnings = append(r.warnings, text)
	}
}

// warn sets the warnings of a letter, and reports whether its replay is sure to be dropped.
func (f *forecast) warn(l *Letter, r *route) (isDropped bool) {
	l.Warnings = slices.Clone(r.warnings)
	for i, d := range slices.Concat(r.near, r.far) {
		late := make(map[bool]bool)
		for partition, now := range f.times[meta.NameHash(d.Full())] {
			if i >= len(r.near) || partition == l.partition {
				late[d.IsLate(l.record.Timestamp, now)] = true
			}
		}
		if late[true] && late[false] {
			l.Warnings = append(l.Warnings, fmt.Sprintf("late for %q in some partitions", d.Name))
		} else if late[true] {
			l.Warnings = append(l.Warnings, fmt.Sprintf("late for %q", d.Name))
		}
	}
	return r.isJudged && !slices.ContainsFunc(r.ends, func(n *graph.Node) bool { return !f.loses(n, l) })
}

// loses reports whether a node is sure to drop a letter as late. Clocks never go back.
func (f *forecast) loses(n *graph.Node, l *Letter) bool {
	d, in := f.far.StoreOf(n), f.inputs[l.topic]
	// The letter of a record that was not decoded has the time of the broker.
	if d.IsLost == nil || in.nodeNamed(l.Node) == in.node && in.hasOwnTime {
		return false
	}
	times, tasks := f.times[meta.NameHash(d.Full())], f.c.Topics.Tasks(f.far.Sub[n])
	for p := range tasks {
		now, ok := times[p]
		if (f.far.Sub[n] != in.sub || p == l.partition) && !(ok && d.IsLost(l.record.Timestamp, now)) {
			return false
		}
	}
	return tasks > l.partition || tasks > 0 && f.far.Sub[n] != in.sub
}

func (f *forecast) routeOf(l *Letter, mayEnter bool) *route {
	key := routeKey{l.topic, l.Node, l.Reason, l.enteredAs, mayEnter}
	if f.routes[key] == nil {
		f.routes[key] = f.newRoute(f.inputs[l.topic], key)
	}
	return f.routes[key]
}

func (f *forecast) newRoute(in input, key routeKey) *route {
	r := new(route)
	if in.isInternal && f.movedFor(r) != "" {
		r.warn(false, "no instance would read it: %s", f.movedFor(r))
		r.isJudged, r.isHeld = true, true
		return r
	}
	if in.sub == nil {
		r.warn(true, "may count twice: only the application's own binary can tell")
		return r
	}
	if !in.isInternal {
		f.warnOfHeir(r)
	}
	name, meantFor := key.node, f.meantFor(r, in, key.enteredAs)
	if meant := in.nodeNamed(meantFor); meantFor != "" &&
		(meant == nil || slices.Contains(meant.Upstream(), in.nodeNamed(key.node))) {
		name = meantFor // the record has not come that far
	}
	failed := in.nodeNamed(name)
	if failed == nil {
		r.warn(true, "this build has no node %q, so it is not known what took the record before", name)
		r.failed = in.node
		return r
	}
	took := f.tookBefore(in.node, failed, key.reason)
	dropsIt := func(n *graph.Node) bool { return f.near.StoreOf(n).Layout.IsByID && slices.Contains(took, n) }
	// A deduplication from the failure on may know other parts of the record, but not the failed one.
	rest := f.near.Downstream(nil, failed)
	hasSeenIt := func(n *graph.Node) bool {
		return dropsIt(n) && (!slices.Contains(rest, n) || n == failed && key.reason == "duplicate")
	}
	nodes, first := f.near.Downstream(hasSeenIt, in.node), in.node
	again := f.near.Downstream(dropsIt, in.node) // what the other parts reach too
	isCutOff := !slices.Contains(nodes, failed) && slices.Contains(f.near.Downstream(nil, in.node), failed)
	var way []*graph.Node
	if isCutOff && key.mayEnter {
		if way = f.reenter(r, in, failed); way != nil {
			way = slices.DeleteFunc(way, dropsIt)
			nodes, first, isCutOff = slices.Concat(way, f.near.Downstream(hasSeenIt, failed)), failed, false
			again = slices.Concat(way, f.near.Downstream(dropsIt, failed))
		}
	}
	twice := slices.DeleteFunc(again, func(n *graph.Node) bool { return !slices.Contains(took, n) })
	f.follow(r, nodes, twice, dropsIt, hasSeenIt)
	// What other branches do with the record does not repair the one that has failed.
	if r.isJudged = true; isCutOff || hasSeenIt(failed) {
		return r
	}
	passed := slices.Concat(way, f.far.Downstream(hasSeenIt, first))
	r.failed, r.lookups, r.place = failed, f.lookupsAt(in.node, passed), f.placeAfterRows(passed)
	hasEffect := func(n *graph.Node) bool {
		return n.WrittenStore != "" || n.IsProcessor || n.SetsTime || len(f.far.After[n]) == 0 ||
			f.far.Output[n] != nil && !f.far.Output[n].Repartition
	}
	r.ends = slices.DeleteFunc(f.far.Downstream(hasEffect, first), func(n *graph.Node) bool {
		return !hasEffect(n) || hasSeenIt(n)
	})
	r.ends = append(r.ends, slices.DeleteFunc(way, func(n *graph.Node) bool { return !n.SetsTime })...)
	return r
}

func (in input) nodeNamed(name string) *graph.Node {
	isNamed := func(n *graph.Node) bool { return n.Name == name }
	if i := slices.IndexFunc(in.sub.Nodes, isNamed); i >= 0 {
		return in.sub.Nodes[i]
	}
	if slices.ContainsFunc(in.copier, isNamed) {
		return in.node
	}
	return nil
}

// follow notes what happens at the nodes of a task that a replay reaches.
func (f *forecast) follow(r *route, nodes, took []*graph.Node, dropsIt, hasSeenIt func(*graph.Node) bool) {
	var sources []*graph.Node // behind the sinks that the record reaches
	for _, n := range nodes {
		d, topic := f.near.StoreOf(n), ""
		if out := f.near.Output[n]; out != nil {
			topic, sources = out.Name, append(sources, f.far.After[n]...)
		}
		switch {
		case hasSeenIt(n):
			r.warn(false, "dropped as a duplicate by %q", d.Name)
			continue
		case dropsIt(n):
			r.warn(false, "%q may drop what it has seen before", d.Name)
		case n.ReplacesRows:
			if d.Layout.Form != state.ByVersion {
				r.warn(true, "may replace a newer row of %q", cmp.Or(d.Name, n.Label()))
			}
		case slices.Contains(took, n) && (d.Name != "" || topic != ""):
			r.warn(true, "may count twice in %q", cmp.Or(d.Name, topic))
		}
		if d.IsLate != nil && !slices.Contains(r.near, d) {
			r.near = append(r.near, d)
		}
	}
	for _, n := range f.far.Downstream(nil, sources...) {
		if d := f.far.StoreOf(n); d.IsLate != nil && !slices.Contains(r.far, d) {
			r.far = append(r.far, d)
		}
	}
}

// tookBefore returns the nodes that may have processed a record, or a part of it, although it
// became a letter.
func (f *forecast) tookBefore(source, failed *graph.Node, reason string) []*graph.Node {
	hasFailed := func(n *graph.Node) bool { return n == failed }
	var took []*graph.Node
	for _, n := range f.near.Downstream(hasFailed, source) {
		d := f.near.StoreOf(n)
		isPartlyLate := hasFailed(n) && reason == "late" && !d.Layout.IsByID // other windows may have been open
		if n.SendsSeveral || isPartlyLate {
			took = append(took, f.near.Downstream(nil, n)...) // its other results went on
		} else if !hasFailed(n) || reason == "duplicate" {
			took = append(took, n)
		}
	}
	return took
}
