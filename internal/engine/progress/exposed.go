package progress

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/witness"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
)

// Exposure is a node whose reads of a store a repartition topic can put out of order, and for which
// event times can prove that: see package witness.
type Exposure struct {
	witness.Rule
	Node    *graph.Node
	Store   *state.Decl
	Writers []*graph.Node
	// Reads and Writes are the inputs upstream of Node and of Writers, each after those that feed it.
	Reads, Writes []*graph.Input
}

// Exposures returns those of all sub-topologies.
func (p *Plan) Exposures() []*Exposure { return p.exposures() }

func (p *Plan) findExposures() (all []*Exposure) {
	for _, s := range p.graph.Subs {
		for _, d := range s.Stores {
			for _, n := range p.users(s, d.Name) {
				if x := p.exposure(s, d, n); x != nil {
					all = append(all, x)
				}
			}
		}
	}
	return all
}

// exposure returns that of a user of a store, or nil.
func (p *Plan) exposure(s *graph.Sub, d *state.Decl, n *graph.Node) *Exposure {
	_, isTable := s.Tables[d.Name]
	x := &Exposure{Node: n, Store: d, Writers: slices.DeleteFunc(slices.Clone(p.flow.Writers[d.Name]),
		func(m *graph.Node) bool { return isTable && m.IsProcessor })}
	x.JudgesDeadlines = slices.Contains(x.Writers, n)
	x.WritesAccumulate = !x.JudgesDeadlines &&
		slices.ContainsFunc(x.Writers, func(m *graph.Node) bool { return !m.ReplacesRows })
	if !p.canJudge(x, isTable) {
		return nil
	}
	// Only reads may wait in InOrder. A barrier would pass before a write that waits there.
	x.Reads, x.Writes = p.inputsBefore(p.keepsReads, n), p.inputsBefore(p.keepsPlaces, x.Writers...)
	hasTopic := slices.ContainsFunc(slices.Concat(x.Reads, x.Writes), (*graph.Input).HasUpstream)
	if x.Reads == nil || x.Writes == nil || !hasTopic || !p.lagsTask(s, append([]*graph.Node{n}, x.Writers...)) {
		return nil
	}
	// Ordered would find the overdue entry too, so the notice would name a useless remedy
	// (TestTTLThatAWaitingRecordHoldsBackHasNoOrderNotice).
	if x.JudgesDeadlines && p.mayTrailLog(p.clockOfDeadlines(s, d, n)) {
		return nil
	}
	x.WritesKeepOrder = len(x.Writes) == 1
	return x
}

// canJudge reports whether the rows of the store alone say what the node should have read.
func (p *Plan) canJudge(x *Exposure, isTable bool) bool {
	d, n := x.Store, x.Node
	switch {
	case d.Kind == collection.TimersKind:
		return x.JudgesDeadlines
	case d.Kind != "keyvalue" || d.Elements != nil:
		return false
	case x.JudgesDeadlines: // an operator with a second store has its own rules for expiry
		return d.TTL > 0 && (n.IsProcessor || len(n.Together) == 1)
	case x.WritesAccumulate && (p.repeats || d.TTL > 0): // the aggregates themselves may be wrong
		return false
	}
	looksUpOneStore := n.LooksUpRows && slices.Equal(n.Lookups, []string{d.Name}) && len(n.Buffers) == 0
	return isTable && (n.IsProcessor || looksUpOneStore)
}

// clockOfDeadlines returns the clock by which the timers or entries of a node's store fall due.
func (p *Plan) clockOfDeadlines(s *graph.Sub, d *state.Decl, n *graph.Node) *Clock {
	if d.Kind == collection.TimersKind {
		return p.OfProcessor(s, n)
	}
	return p.OfStore(s, d.Name)
}

// mayTrailLog reports whether a clock may be behind its records even in one log. It waits for all
// users of its stores, so a record that is held on the way to any of them keeps it back.
func (p *Plan) mayTrailLog(c *Clock) bool {
	return slices.ContainsFunc(graph.Walk(p.before, c.Inputs...), func(m *graph.Node) bool { return !p.keepsReads(m) })
}

// inputsBefore returns the inputs upstream of some nodes, each after those that feed it. It returns
// nil unless accepts holds for all nodes on the way.
func (p *Plan) inputsBefore(accepts func(*graph.Node) bool, nodes ...*graph.Node) (all []*graph.Input) {
	depth := make(map[*graph.Input]int)
	for _, m := range graph.Walk(p.before, inputsOf(nodes...)...) {
		if !accepts(m) {
			return nil
		}
		if in := p.flow.Input[m]; in != nil {
			all, depth[in] = append(all, in), len(graph.Walk(p.before, m))
		}
	}
	slices.SortStableFunc(all, func(a, b *graph.Input) int { return depth[a] - depth[b] })
	return all
}

// keepsPlaces reports whether a node sends its results at once, with times between that of their
// source record and that of its partition.
func (p *Plan) keepsPlaces(n *graph.Node) bool {
	if in := p.flow.Input[n]; in != nil {
		isSource := (&graph.Graph{Subs: p.graph.Subs}).IsSource(in)
		return isSource || in.Repartition && n.Foreign == nil
	}
	switch {
	case n.Holds != graph.HoldsNothing || n.SetsTime || p.life(n) > 0:
		return false
	case n.Order == graph.AnyOrder || n.ReplacesRows || n.LooksUpRows:
		return true
	}
	// An aggregate has the latest time of its records, which must all be of one partition.
	sources := p.sourcesOf(n)
	return len(n.Lookups) == 0 && len(sources) == 1 && !p.flow.Input[sources[0]].HasUpstream()
}

// keepsReads is keepsPlaces for records that read a store, which may also be sorted.
func (p *Plan) keepsReads(n *graph.Node) bool { return p.keepsPlaces(n) || onlySorts(n) }

// onlySorts reports whether a node is an InOrder for which no record of an ordered log would wait.
func onlySorts(n *graph.Node) bool {
	return n.Holds == graph.UntilEventTime && n.Order == graph.RecordOrder && n.Waits == 0
}

// Barrier returns one that passes when the records that the sources have now have reached the node
// and the writers.
func (x *Exposure) Barrier() *Barrier {
	var stages [][]*graph.Input
	for _, in := range slices.Concat(x.Reads, x.Writes) {
		stages = append(stages, []*graph.Input{in})
	}
	return NewBarrier(stages...)
}

// Lag returns how far the committed records of the sources among some inputs are out of order.
func (s *Survey) Lag(inputs []*graph.Input) (lag witness.Lag) {
	for _, in := range inputs {
		for _, p := range s.byInput[in.Node] {
			if p.Meta != nil {
				lag = lag.With(LagOf(p.Meta))
			}
		}
	}
	return lag
}

// LagOf returns the lag that the committed offset of a source has.
func LagOf(m *meta.Meta) witness.Lag {
	marks := m.Marked()
	return witness.Lag{Most: max(marks.Lag.Or(0), 0), From: max(marks.LagFrom.Or(0), 0)}
}
