package dlq

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/admin"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// forecast says what a replay would do, from the graph and the committed clocks. It calls no
// function of the user, so it takes every branch for one that the record passes.
type forecast struct {
	c      *admin.Client
	inputs map[string]input
	// near stays within a task. far also goes through the topics that have a watermark.
	near, far *graph.Flow
	times     map[uint32]map[int32]int64 // stream times, by store and partition
	routes    map[[3]string]*route       // by topic, node and reason
	lock      string                     // see cluster.LockOf
}

// input is a topic that the application reads. Without a topology, sub and node are nil.
type input struct {
	partitions int32
	isInternal bool
	sub        *graph.Sub
	node       *graph.Node
}

func newForecast(ctx context.Context, c *admin.Client) (*forecast, error) {
	f := &forecast{c: c, inputs: map[string]input{}, times: map[uint32]map[int32]int64{}, routes: map[[3]string]*route{}}
	offsets, err := c.Committed(ctx, false)
	for _, o := range offsets {
		f.lock = cmp.Or(f.lock, cluster.LockOf(&o.Meta))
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
	for _, s := range subs {
		for _, in := range s.Inputs {
			if topic := in.Full(c.Application); !c.Topics.IsMissing(topic) {
				f.inputs[topic] = input{c.Topics.Count(topic), in.IsInternal(), s, in.Node}
			}
		}
	}
	return f, err
}

// route is what holds for all letters of one source, node and reason.
type route struct {
	warnings []string
	isRisky  bool
	// The stores that drop late records: in the task, and downstream of repartition topics.
	near, far []*state.Decl
}

// warn sets the warnings of a letter, and reports whether its replay can make right results wrong.
func (f *forecast) warn(l *Letter) (isRisky bool) {
	in, key := f.inputs[l.topic], [3]string{l.topic, l.Node, l.Reason}
	if in.sub == nil {
		l.Warnings = []string{"may count twice: only the application's own binary can tell"}
		return true
	}
	if f.routes[key] == nil {
		f.routes[key] = f.routeOf(in, l)
	}
	r := f.routes[key]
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
	return r.isRisky
}

func (f *forecast) routeOf(in input, l *Letter) *route {
	r, s := new(route), in.sub
	warn := func(isRisky bool, format, name string) {
		r.isRisky = r.isRisky || isRisky
		if text := fmt.Sprintf(format, name); !slices.Contains(r.warnings, text) {
			r.warnings = append(r.warnings, text)
		}
	}
	if !slices.ContainsFunc(s.Nodes, func(n *graph.Node) bool { return n.Name == l.Node }) {
		warn(true, "this build has no node %q, so it is not known what took the record before", l.Node)
		return r
	}
	took := f.tookBefore(in.node, l)
	dropsIt := func(n *graph.Node) bool { return f.near.StoreOf(n).Layout.IsByID && slices.Contains(took, n) }
	var sources []*graph.Node // behind the sinks that the record reaches
	for _, n := range f.near.Downstream(dropsIt, in.node) {
		d, topic := f.near.StoreOf(n), ""
		if out := f.near.Output[n]; out != nil {
			topic, sources = out.Name, append(sources, f.far.After[n]...)
		}
		switch {
		case dropsIt(n):
			warn(false, "dropped as a duplicate by %q", d.Name)
			continue
		case n.ReplacesRows:
			if d.Layout.Form != state.ByVersion {
				warn(true, "may replace a newer row of %q", cmp.Or(d.Name, n.Name))
			}
		case slices.Contains(took, n) && (d.Name != "" || topic != ""):
			warn(true, "may count twice in %q", cmp.Or(d.Name, topic))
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
	return r
}

// tookBefore returns the nodes that may have processed a record, or a part of it, although it
// became a letter.
func (f *forecast) tookBefore(source *graph.Node, l *Letter) []*graph.Node {
	hasFailed := func(n *graph.Node) bool { return n.Name == l.Node }
	var took []*graph.Node
	for _, n := range f.near.Downstream(hasFailed, source) {
		d := f.near.StoreOf(n)
		isPartlyLate := hasFailed(n) && l.Reason == "late" && !d.Layout.IsByID // other windows may have been open
		if n.SendsSeveral || isPartlyLate {
			took = append(took, f.near.Downstream(nil, n)...) // its other results went on
		} else if !hasFailed(n) || l.Reason == "duplicate" {
			took = append(took, n)
		}
	}
	return took
}
