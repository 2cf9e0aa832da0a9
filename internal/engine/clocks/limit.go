package clocks

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/inflight"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/progress"
)

// The limit of a clock is the watermark of its input: see package progress. It follows from the
// watermarks of the task's inputs, and from what the operators upstream hold.
//
// Example: a task has received a record of 12:40 from source partition 0, and one of 9:05 from
// source partition 1. The watermark of its input is 9:05, and so is the clock of its window.
// Windows that end by 9:05 are closed. A record of 9:06 from partition 1 is in time.
//
// Limits move only between records. Within one, they would miss the record's other branches.

// limits answers how far each clock may go. It owns the gates, and what surveys say about them.
type limits struct {
	*host
	sources *sources
	agenda  *agenda

	gates []*gate // of all clocks, with a limit or not
	// active are the gates whose limits are computed. least is the least of them.
	active []*gate
	least  int64
	// afterCalls are the gates that only calls limit.
	afterCalls []*gate
	// followsRecords is set if a limit goes by the time of an input, and followsHolds if one goes by
	// a hold in this task.
	followsRecords, followsHolds bool
	looksAhead                   bool // something may have to be done before a record
	staleness                    staleness

	sinks     []sink
	returns   []*returned
	surveys   surveys
	surveyed  []int64 // by input: the latest watermark that surveys have given to an internal one; else 0
	slack     int64   // see findSlack
	frontier  frontierWait
	lags      lags
	committed []int64 // by input: the watermark at the last commit
}

func (lim *limits) open(h *host, s *sources, a *agenda) {
	inputs := len(h.sub.Inputs)
	*lim = limits{host: h, sources: s, agenda: a, surveyed: make([]int64, inputs), slack: findSlack(h.sub),
		surveys: surveys{pending: make([][]pendingWatermarks, inputs)}}
	lim.openLags()
	for i, in := range lim.sub.Inputs {
		if in.HasUpstream() && !lim.env.Plan.IsOrdered(in) {
			lim.addInputGate(i)
		}
	}
	for _, s := range lim.env.Plan.Sinks(lim.sub) {
		lim.sinks = append(lim.sinks, sink{Sink: s, hold: Never})
	}
}

// gate has the limit of a clock, or only a watermark. It outlives the operators.
type gate struct {
	*progress.Clock
	index  int // in limits.gates
	name   string
	node   *graph.Node // may be nil
	stores []string    // that go by the clock
	time   *Clock      // nil if there is only a watermark
	input  int         // whose watermark this is; else -1
	limit  int64       // ms; Never if there is none
	// These are FollowsTopic, FollowsRegroup and HasProcessorBehind of progress.Clock.
	followsTopic, followsRegroup, feedsProcessor bool
	// isAlwaysNudged is set if the clock is nudged even if no other clock waits for it.
	isAlwaysNudged bool
	followsSorter  bool     // see progress.Clock.FollowsSorter
	connected      []*Clock // see taken

	callers []*inflight.Call // upstream of a clock that KeepsOrder
	awaited []*inflight.Call // that a nudge of the clock waits for
	binding
	watermarks []inputWatermark // by input: what surveys have given
	lag        clockLag
	nudging
	// followsWall is set if, in the last survey, a watermark has waited for records that may still be
	// on their way to an idle source: see withinMaxIdle.
	followsWall bool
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

// inputWatermark is the watermark of an input for one clock, beside the time of its partition.
type inputWatermark struct {
	limit, nudge int64 // for the limit, and for a nudge
	by           progress.Cause
}

func (lim *limits) addGate(name string, n *graph.Node, stores []string, c *progress.Clock) *gate {
	g := &gate{Clock: c, index: len(lim.gates), name: name, node: n, stores: stores, input: -1, limit: Never,
		followsTopic: c.FollowsTopic(),
		watermarks:   slices.Repeat([]inputWatermark{{limit: -1, nudge: -1}}, len(lim.sub.Inputs))}
	g.followsRegroup, g.feedsProcessor = c.FollowsRegroup(), c.HasProcessorBehind()
	g.isAlwaysNudged = g.followsTopic || lim.env.Plan.IsOneLog()
	g.followsSorter = c.FollowsSorter()
	g.lag = clockLag{ms: lim.carried.Mark(meta.ClockLag.Of(name)), grace: c.Grace(), record: &lim.lags.record,
		estimated: lim.carried.Mark(meta.Estimated.Of(name))}
	g.nudging = newNudging(lim.carried.Mark(meta.IdleFrom.Of(name)), lim.carried.Mark(meta.IdleTo.Of(name)))
	lim.gates = append(lim.gates, g)
	return g
}

func (lim *limits) addInputGate(input int) {
	in := lim.sub.Inputs[input]
	lim.addGate("input/"+lim.env.Topics[input], in.Node, nil, lim.env.Plan.OfInput(in)).input = input
}

// gateOfInput returns the gate that has the watermark of an input, or nil.
func (lim *limits) gateOfInput(input int) *gate {
	if i := slices.IndexFunc(lim.gates, func(g *gate) bool { return g.input == input }); i >= 0 {
		return lim.gates[i]
	}
	return nil
}

// gateOf returns the gate of a clock.
func (lim *limits) gateOf(o *Clock) *gate { return lim.gates[o.link.gate] }

// link returns what the gate's clock may know of it.
func (g *gate) link() link {
	return link{gate: g.index, name: g.name, node: g.node, plan: g.Clock, lag: &g.lag, awaited: &g.awaited}
}

// attach makes a clock that of the gate.
func (g *gate) attach(o *Clock) { g.time = o }

// setLimited is for the gate of a Caller, which needs a watermark only if it feeds state.
func (g *gate) setLimited(is bool) { g.HasLimit = is }

// gateNamed returns the gate that an earlier build has added, or adds one.
func (lim *limits) gateNamed(name string, n *graph.Node, stores ...string) *gate {
	if i := slices.IndexFunc(lim.gates, func(g *gate) bool { return g.name == name }); i >= 0 {
		return lim.gates[i]
	}
	return lim.addGate(name, n, stores, lim.env.Plan.OfOperator(n))
}

// bind returns the formula for the outputs of some nodes.
func (lim *limits) bind(of ...*graph.Node) binding {
	f := progress.NewFormula(of, func(n *graph.Node) bool { return lim.agenda.holds[n] != nil })
	b := binding{f, make([]origin, len(f.Terms)), make([]progress.Value, len(f.Terms))}
	for k, term := range f.Terms {
		// With ordering, the hold of a TTL's deletes ends where a stream drops them. It would keep
		// the clock of a joined table back, and a later row would replace an expired row without
		// its delete. See TestDeletesThatAStreamDropsDelayNoExpiryOfItsTable.
		if lim.env.Plan.HoldsBack(term.Node, of) {
			b.origins[k].holds = lim.agenda.holds[term.Node]
		}
		for i, in := range lim.sub.Inputs {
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
func (lim *limits) bindLimits() {
	lim.active, lim.afterCalls = nil, nil
	lim.followsRecords, lim.followsHolds = false, false
	for _, g := range lim.gates {
		isOfOperator := g.time != nil && !g.time.ofTask
		mayHaveLimit := lim.hasPlannedLimits || !isOfOperator
		g.binding = lim.bind(g.Inputs...)
		lim.passNudgesOn(g)
		if len(g.callers) > 0 {
			lim.afterCalls, lim.followsRecords = append(lim.afterCalls, g), true
		}
		if !g.HasLimit || !mayHaveLimit {
			g.limit = Never
			continue
		}
		lim.active = append(lim.active, g)
		// computeLimits only raises a limit, so a new limit must begin below all times.
		if g.limit == Never {
			g.limit = -1
		}
		for _, o := range g.origins {
			lim.followsHolds = lim.followsHolds || len(o.holds) > 0
			for _, i := range o.inputs {
				lim.followsRecords = lim.followsRecords || lim.isInOrder(i)
			}
		}
	}
	lim.followStoredCalls()
	for i := range lim.sinks {
		lim.sinks[i].binding = lim.bind(lim.sinks[i].Node)
	}
	keepsTimesOfTimers := lim.isOrdered && len(lim.agenda.of(PeriodicTimers)) > 0
	lim.looksAhead = lim.followsRecords || keepsTimesOfTimers || len(lim.agenda.span(KeyedTimers, Expiry)) > 0
	lim.setStale(len(lim.active) > 0 || lim.hasPlannedLimits)
	lim.least = Never
	if len(lim.active) > 0 {
		lim.least = -1
	}
}

// isInOrder reports whether the time of an input's partition is a watermark.
func (lim *limits) isInOrder(input int) bool { return lim.sources.inputs[input].isOrdered }

// resetLimits takes the limits back to the watermarks of the last commit.
func (lim *limits) resetLimits() {
	for _, g := range lim.gates {
		g.limit = Never
		g.nudging.reset()
		for i := range g.watermarks {
			g.watermarks[i] = inputWatermark{limit: lim.committed[i], nudge: -1}
		}
	}
	clear(lim.surveyed)
}

// watermarkOf returns the watermark of an input for a gate. The next record counts: nothing that
// follows it has more lag behind it than its partition gives it.
func (lim *limits) watermarkOf(g *gate, input int) int64 {
	switch qs := lim.queues; {
	case !qs.IsStarted(input): // it gets no records, and would keep the clock back for ever
		return Never
	case !lim.isInOrder(input): // the time of the partition is only that of its fastest writer
		return g.watermarks[input].limit
	case qs.HasTrustedHead(input):
		return max(g.watermarks[input].limit, lim.sources.partitionTime(input), lim.sources.headTime(input))
	default: // a head that may yet be dropped does not count, since limits never fall
		return max(g.watermarks[input].limit, lim.sources.partitionTime(input))
	}
}

// computeLimits must be called between records.
func (lim *limits) computeLimits() {
	lim.least = Never
	lim.setOldHolds(false)
	for _, g := range lim.afterCalls {
		g.limit = inflight.LeastSince(g.callers)
	}
	for _, g := range lim.active {
		at := g.least(func(i int) int64 { return lim.watermarkOf(g, i) }).At
		if at == Never { // the task has none of the clock's inputs
			at = lim.agenda.newest
		}
		g.limit = max(g.limit, min(at, g.atMost))
		if g.time != nil || g.input >= 0 { // the gate of a Caller must not keep stream time back
			lim.least = min(lim.least, g.limit)
		}
	}
}

// passNudgesOn lets the limit of timers or a TTL follow each InOrder upstream that goes on by a
// nudge or by the wall clock. The records that it then releases are past the watermark, and would
// overtake the timers. See TestTimerFiresBetweenTheRecordsThatInOrderReleases.
func (lim *limits) passNudgesOn(g *gate) {
	if g.time == nil || !g.time.ofTask {
		return
	}
	for _, x := range lim.agenda.of(HeldResults) {
		for k, term := range g.formula.Terms {
			if term.Node == x.Node && x.Node.Sorts() {
				g.formula.Terms[k].Floor = x.Time.withoutRecords
			}
		}
	}
}

// presentTime is trustedTime for a clock of the task itself, for which a time also counts once it
// has taken it. The timestamp of an imported tombstone does not: another input may have taken a
// clock there (TestTombstoneClosesNoWindowBehindAJoinWithALiveTable).
func (lim *limits) presentTime(g *gate, input int) int64 {
	read := lim.queues.PartitionTime(input)
	if lim.sources.isImported(input, read) {
		read = lim.sources.estimatedTime(input)
	}
	return min(max(lim.sources.trustedTime(input), g.taken()), read)
}

// taken returns the largest event time that has reached the gate's clock, or an operator upstream
// or downstream of it in the task. Timers and TTLs count only for themselves, since no filter
// protects them. See TestFilterKeepsTheFutureFromAJoinBesideATTL.
func (g *gate) taken() int64 {
	at := int64(-1)
	if g.time != nil {
		at = g.time.Received()
	}
	for _, o := range g.connected {
		at = max(at, o.Received())
	}
	return at
}

// connectClocks sets gate.connected, when the operators are sorted.
func (lim *limits) connectClocks() {
	for _, g := range lim.gates {
		g.connected = nil
		if g.time == nil {
			g.connected = lim.agenda.times
		}
	}
	for _, x := range lim.agenda.of(HeldResults) {
		for _, y := range x.upstream {
			downstream, upstream := lim.gateOf(x.Time), lim.gateOf(y.Time)
			downstream.connected = append(downstream.connected, y.Time)
			upstream.connected = append(upstream.connected, x.Time)
		}
	}
}

// wallCeilingOf returns how far a nudge may take a clock whose sources are at a time, or Never. If
// a record of next year has gone to another task, the sources say nothing about the next records of
// this one. The wall clock then stands in for them, or the nudge would close all open windows. See
// TestRecordOfTheFutureClosesNoWindowOfAnotherTask.
func (lim *limits) wallCeilingOf(g *gate, sources int64) int64 {
	if !lim.sources.distrusts(sources) || lim.sources.isFuture(g.taken()) {
		return Never
	}
	return lim.env.Wall() - meta.ClockSkew
}
