package engine

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// The limit of a clock is the watermark of its input: see package progress. It follows from the
// watermarks of the task's inputs, and from what the operators before it hold.
//
// Example: a task has received a record of 12:40 from source partition 0, and one of 9:05 from
// source partition 1. The watermark of its input is 9:05, and so is the clock of its window.
// Windows that end by 9:05 are closed. A record of 9:06 from partition 1 is in time.
//
// Limits move only between records. Within one, they would miss the record's other branches.

// limits are the limits of a task's clocks.
type limits struct {
	exist bool    // see progress.Plan.HasLimits
	gates []*gate // of all clocks, with a limit or not
	// existed is set if a limit held a clock back at a commit that the task was restored by, or if
	// records have overtaken others since.
	existed bool
	// active are the gates whose limits are computed. least is the least of them.
	active []*gate
	least  int64
	// behindCalls are the gates that only calls limit.
	behindCalls []*gate
	// isStale is set if a limit may have moved, or something may be due, without a record.
	isStale bool
	// hasOldHolds is set if a record may have moved a hold since. That can wait while records follow.
	hasOldHolds bool
	// followsRecords is set if a limit goes by the time of an input, and followsHolds if one goes by a
	// hold in this task.
	followsRecords, followsHolds bool
}

// gate has the limit of a clock, or only a watermark. It outlives the operators.
type gate struct {
	*progress.Clock
	name   string
	node   *graph.Node   // may be nil
	stores []string      // that go by the clock
	time   *OperatorTime // nil if there is only a watermark
	input  int           // whose watermark this is; else -1
	limit  int64         // ms; Never if there is none
	// isOvertaken is set while the gate has a limit only for a pause: see overtaking.
	isOvertaken bool
	// These are Clock.FollowsTopic, Clock.FollowsRegroup and Clock.HasProcessorBehind.
	followsTopic, followsRegroup, feedsProcessor bool
	// follows is set if the clock is nudged even if no other clock waits for it.
	follows       bool
	followsSorter bool            // see Clock.FollowsSorter
	connected     []*OperatorTime // see taken

	callers []*inflight.Call // before a clock that KeepsOrder
	awaited []*inflight.Call // that a nudge of the clock waits for
	binding
	lent []lent // by input: what surveys have given
	lag  clockLag
	nudging
}

// binding is a formula, with the inputs and operators of a task as they were last built.
type binding struct {
	formula *progress.Formula
	origins []origin // by term
	values  []progress.Value
}

// origin has the own value of a term: the least over some inputs and holds.
type origin struct {
	inputs []int
	holds  []func() int64
}

// lent is the watermark of an input for one clock, beside the time of its partition.
type lent struct {
	limit, nudge int64 // for the limit, and for a nudge
	by           progress.Cause
}

func (t *Task) addGate(name string, n *graph.Node, stores []string, c *progress.Clock) *gate {
	g := &gate{Clock: c, name: name, node: n, stores: stores, input: -1, limit: Never, followsTopic: c.FollowsTopic(),
		lent: slices.Repeat([]lent{{limit: -1, nudge: -1}}, len(t.Sub.Inputs))}
	g.followsRegroup, g.feedsProcessor = c.FollowsRegroup(), c.HasProcessorBehind()
	g.follows = g.followsTopic || t.env.Plan.IsOneLog()
	g.followsSorter = c.FollowsSorter()
	g.lag = clockLag{ms: t.carried.Mark(meta.ClockLag.Of(name)), grace: c.Grace(), record: &t.lags.record,
		estimated: t.carried.Mark(meta.Estimated.Of(name))}
	g.nudging = newNudging(t.carried.Mark(meta.IdleFrom.Of(name)), t.carried.Mark(meta.IdleTo.Of(name)))
	t.limits.gates = append(t.limits.gates, g)
	return g
}

func (t *Task) addInputGate(input int) {
	in := t.Sub.Inputs[input]
	t.addGate("input/"+t.inputs[input], in.Node, nil, t.env.Plan.OfInput(in)).input = input
}

// gateOfInput returns the gate that has the watermark of an input, or nil.
func (t *Task) gateOfInput(input int) *gate {
	if i := slices.IndexFunc(t.limits.gates, func(g *gate) bool { return g.input == input }); i >= 0 {
		return t.limits.gates[i]
	}
	return nil
}

// isLimited reports whether the gate follows its watermark now.
func (g *gate) isLimited() bool { return g.HasLimit || g.isOvertaken }

// gateNamed returns the gate that an earlier build has added, or adds one.
func (t *Task) gateNamed(name string, n *graph.Node, stores ...string) *gate {
	if i := slices.IndexFunc(t.limits.gates, func(g *gate) bool { return g.name == name }); i >= 0 {
		return t.limits.gates[i]
	}
	return t.addGate(name, n, stores, t.env.Plan.OfOperator(n))
}

// Hold registers a function that returns the event time of the oldest thing that a node has yet to
// send, or Never. It must follow from the node's state alone, and is called only between records.
func (t *Context) Hold(n *graph.Node, oldest func() int64) {
	if t.holds == nil {
		t.holds = make(map[*graph.Node][]func() int64)
	}
	t.holds[n] = append(t.holds[n], oldest)
}

// bind returns the formula for the outputs of some nodes.
func (t *Task) bind(of ...*graph.Node) binding {
	f := progress.NewFormula(of, func(n *graph.Node) bool { return t.holds[n] != nil })
	b := binding{f, make([]origin, len(f.Terms)), make([]progress.Value, len(f.Terms))}
	for k, term := range f.Terms {
		if t.env.Plan.HoldsBack(term.Node, of) {
			b.origins[k].holds = t.holds[term.Node]
		}
		for i, in := range t.Sub.Inputs {
			if in.Node == term.Node {
				b.origins[k].inputs = append(b.origins[k].inputs, i)
			}
		}
	}
	return b
}

// least returns the watermark, given those of the inputs.
func (b *binding) least(input func(i int) int64) progress.Value {
	for k := range b.origins {
		at := int64(Never)
		for _, i := range b.origins[k].inputs {
			at = min(at, input(i))
		}
		for _, hold := range b.origins[k].holds {
			at = min(at, hold())
		}
		b.values[k].At = at
	}
	return b.formula.Least(b.values)
}

// bindLimits is called whenever the operators have registered their holds.
func (t *Task) bindLimits() {
	m := &t.limits
	m.active, m.behindCalls, m.followsRecords, m.followsHolds = nil, nil, false, false
	t.bindOvertaken()
	for _, g := range m.gates {
		isOfOperator := g.time != nil && !g.time.ofTask
		hasOwnLimit := g.HasLimit && (m.exist || !isOfOperator)
		wasOvertaken := g.isOvertaken
		g.isOvertaken = !hasOwnLimit && t.overtaking.limitsAll() && (g.time != nil || g.input >= 0)
		if g.isOvertaken {
			g.binding = t.bind(g.OwnInputs()...)
		} else {
			g.binding = t.bind(g.Inputs...)
		}
		t.passNudgesOn(g)
		if len(g.callers) > 0 && !g.isOvertaken { // else their holds are part of the watermark
			m.behindCalls, m.followsRecords = append(m.behindCalls, g), true
		}
		if !hasOwnLimit && !g.isOvertaken {
			g.limit = Never
			continue
		}
		m.active = append(m.active, g)
		if g.limit == Never || g.isOvertaken && !wasOvertaken {
			g.limit = -1
		}
		for _, o := range g.origins {
			m.followsHolds = m.followsHolds || len(o.holds) > 0
			for _, i := range o.inputs {
				m.followsRecords = m.followsRecords || t.isInOrder(i)
			}
		}
	}
	for i := range t.sinks {
		t.sinks[i].binding = t.bind(t.sinks[i].Node)
	}
	keepsTimesOfTimers := t.order != nil && len(t.agenda.of(PeriodicTimers)) > 0
	t.looksAhead = m.followsRecords || keepsTimesOfTimers || len(t.agenda.span(KeyedTimers, Expiry)) > 0
	m.least, m.isStale = Never, len(m.active) > 0 || t.hasLimits()
	if len(m.active) > 0 {
		m.least = -1
	}
}

// hasLimits reports whether a clock may be behind its records.
func (t *Task) hasLimits() bool { return t.limits.exist || t.overtaking.hasBegun() }

// resetLimits takes the limits back to the watermarks of the last commit.
func (t *Task) resetLimits() {
	t.overtaking.forgetEnd()
	for _, g := range t.limits.gates {
		g.limit = Never
		g.nudging.reset()
		for i := range g.lent {
			g.lent[i] = lent{limit: t.lastCommit.watermarks[i], nudge: -1}
		}
	}
	for _, c := range t.taskClocks {
		c.nudged = -1
	}
}

// watermarkOf returns the watermark of an input for a gate. The next record counts: nothing that
// follows it has more lag behind it than its partition gives it.
func (t *Task) watermarkOf(g *gate, input int) int64 {
	switch qs := t.queues; {
	case !qs.IsStarted(input):
		return Never
	case !t.isInOrder(input):
		return g.lent[input].limit
	case qs.IsDecoded(input):
		return max(g.lent[input].limit, qs.PartitionTime(input), qs.HeadTime(input).At)
	case g.isOvertaken:
		return max(g.lent[input].limit, qs.PartitionTime(input), qs.Cut(input))
	default:
		return max(g.lent[input].limit, qs.PartitionTime(input))
	}
}

// computeLimits must be called between records.
func (t *Task) computeLimits() {
	m := &t.limits
	m.least, m.hasOldHolds = Never, false
	for _, g := range m.behindCalls {
		g.limit = inflight.LeastSince(g.callers)
	}
	for _, g := range m.active {
		at := g.least(func(i int) int64 { return t.watermarkOf(g, i) }).At
		if at == Never { // the task has none of the clock's inputs
			at = t.newest
		}
		g.limit = max(g.limit, min(at, g.most))
		if g.time != nil || g.input >= 0 {
			m.least = min(m.least, g.limit)
		}
	}
}

// HeldClock is a clock that is behind its records.
type HeldClock struct {
	Node          *graph.Node // of the operator, or the source of a watermark that no clock of the task needs
	Now, Received int64       // ms
	By            progress.Cause
}

// HeldClocks returns the clocks that a limit holds back. After an error, the task must be rolled
// back or closed.
func (t *Task) HeldClocks() (all []HeldClock, err error) {
	if t.failed != nil || !t.hasBegun {
		return nil, nil
	}
	defer t.recoverError("process", &err)
	t.globals.Pin()
	for _, g := range t.limits.active {
		c := HeldClock{Node: g.node, Now: g.limit, Received: t.newest}
		if g.time != nil {
			c.Now, c.Received = max(g.limit, g.time.Now()), g.time.Received()
		}
		if g.node != nil && g.node.Rows != nil { // those do not lead
			c.Received = min(c.Received, t.newestKnown(g, g.Lenders(false)))
		}
		if c.Now < c.Received && c.Node != nil && (g.time != nil || g.input >= 0) {
			c.By = t.causeOf(g)
			all = append(all, c)
		}
	}
	return all, nil
}

func (t *Task) causeOf(g *gate) progress.Cause {
	k := g.least(func(i int) int64 { return t.watermarkOf(g, i) }).By
	if k < 0 {
		return progress.Cause{}
	}
	inputs := g.origins[k].inputs
	if len(inputs) == 0 {
		return progress.Cause{Holder: g.formula.Terms[k].Node}
	}
	i := slices.MinFunc(inputs, func(a, b int) int { return cmp.Compare(t.watermarkOf(g, a), t.watermarkOf(g, b)) })
	// A survey's cause does not count while the task itself has yet to read up to that survey.
	if by := g.lent[i].by; by != (progress.Cause{}) && t.limitAfter(g, false, 0) <= g.limit {
		return by
	}
	return progress.Cause{TopicPartition: t.partitionOf(i)}
}

// Standing returns how far the task that reads a partition has come, in ms, and whether it has
// nothing left to read there.
func (t *Task) Standing(at progress.TopicPartition) (time int64, isQuiet bool) {
	if i := slices.Index(t.inputs, at.Topic); i >= 0 && at.Partition == t.Partition {
		return t.queues.PartitionTime(i), t.queues.IsAtEnd(i)
	}
	if t.surveys.last == nil {
		return -1, false
	}
	return t.surveys.last.Standing(at)
}

func (t *Task) partitionOf(input int) progress.TopicPartition {
	return progress.TopicPartition{Topic: t.inputs[input], Partition: t.Partition}
}
