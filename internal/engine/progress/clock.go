package progress

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Clock is what the graph says about one clock of a task. It belongs to that task.
type Clock struct {
	// Inputs are the nodes whose least watermark is the limit of the clock.
	Inputs   []*graph.Node
	HasLimit bool
	// KeepsOrder is set for a clock of timers or a store without a limit. It jumps with the records,
	// as in Kafka Streams. Behind calls it jumps with their results.
	KeepsOrder bool

	plan    *Plan
	nodes   []*graph.Node // that go by the clock
	leaders []*graph.Node // whose records move the clock
	rivals  []*graph.Node // see rivalsOf
	lenders [2][]Lender
}

// Lender is a source, or a processor that chooses the times of its records. A source partition at
// its end takes the newest time of the lenders of a clock.
type Lender struct {
	Node *graph.Node
	// IsRemote is set if all its partitions count, and not only that of the task.
	IsRemote bool
	// For is set if it reaches only a clock that waits by way of a table's expiry: see linkReaders. It
	// is the node of that clock.
	For *graph.Node
}

// IsOnlyForExpiry reports whether the lender's clock waits by way of a table's expiry, and has no
// results that wait. hasTimers reports whether a processor may have timers of stream time.
func (l Lender) IsOnlyForExpiry(hasTimers func(*graph.Node) bool) bool {
	return l.For != nil && l.For.Holds != graph.UntilEventTime && (!l.For.IsProcessor || !hasTimers(l.For))
}

// OfOperator returns the clock of an operator that goes by its own records.
func (p *Plan) OfOperator(n *graph.Node) *Clock {
	c := &Clock{plan: p}
	if p.flow.Sub[n] == nil {
		return c
	}
	c.nodes, c.Inputs, c.leaders = []*graph.Node{n}, inputsOf(n), inputsOf(n)
	if n.Rows != nil {
		// Rows can hold the join back, but must not lead it past the stream if that has a consequence.
		c.Inputs = append(c.Inputs, n.Rows)
		c.HasLimit = n.GetsUpdates && slices.ContainsFunc(c.clocksBehind(true), func(x Lender) bool {
			return !x.IsOnlyForExpiry(func(*graph.Node) bool { return true })
		})
	}
	o := p.merged(c.Inputs)
	c.HasLimit = c.HasLimit || o.isLost || o.hasRaced || o.hasHeldTombstones || p.joinsCopies(n)
	if !c.HasLimit && n.GetsUpdates {
		c.leaders = c.Inputs
	}
	// In one log, a row shows that the stream has nothing earlier. If it did not end the waits before
	// it, the other keys of the task would decide whether a record still finds it.
	if n.Rows != nil && p.IsOneLog() && !p.followsLoad(n.Rows) {
		c.leaders = c.Inputs
	}
	return c
}

// followsLoad reports whether rows that are loaded first reach a node. Their times are not those of
// the log.
func (p *Plan) followsLoad(n *graph.Node) bool {
	return slices.ContainsFunc(graph.Walk(p.before, n), func(m *graph.Node) bool {
		in := p.flow.Input[m]
		return in != nil && in.Load != graph.LoadsNothing
	})
}

// OfInput returns the watermark of a source as a clock.
func (p *Plan) OfInput(in *graph.Input) *Clock {
	of := []*graph.Node{in.Node}
	return &Clock{plan: p, Inputs: of, leaders: of, HasLimit: !p.IsOrdered(in)}
}

// OfProcessor returns the clock of a processor's timers.
func (p *Plan) OfProcessor(s *graph.Sub, n *graph.Node) *Clock {
	users := []*graph.Node{n}
	for _, store := range n.Stores {
		users = append(users, p.flow.Writers[store]...)
	}
	c := p.ofTask(s, users[:1], users)
	c.rivals = p.rivalsOf(s.Declared(), n)
	return c
}

// rivalsOf returns the sources whose records meet the results of a node in its task, also as the
// rows of a join. In one log they lead its clock, or they would overtake the timers or the deletes
// that are due.
func (p *Plan) rivalsOf(s *graph.Sub, sender *graph.Node) (sources []*graph.Node) {
	getsResults := func(n *graph.Node) bool { return slices.Contains(n.Upstream(), sender) }
	for _, n := range s.Nodes {
		met := []*graph.Node{n}
		for _, store := range slices.Concat(n.Lookups, n.Stores, n.Together) {
			met = append(met, p.flow.Writers[store]...)
		}
		if !slices.ContainsFunc(met, getsResults) {
			continue
		}
		for _, m := range met {
			sources = append(sources, p.sourcesOf(m)...)
		}
	}
	return slices.DeleteFunc(sources, p.followsLoad)
}

// OfStore returns the clock by which the entries of a store expire.
func (p *Plan) OfStore(s *graph.Sub, store string) *Clock {
	users := p.users(s, store)
	c := p.ofTask(s, slices.Concat(users[:min(1, len(users))], p.readers[store]), users)
	if len(users) > 0 && p.expiring(users[0]) != nil { // a copy of a row stays until its delete comes
		c.rivals = p.rivalsOf(s.Declared(), users[0])
	}
	return c
}

// ofTask returns a clock that goes by all records of the task. With a limit, only the records that
// reach its users count.
func (p *Plan) ofTask(s *graph.Sub, limiting, users []*graph.Node) *Clock {
	s = s.Declared() // without matches
	c := &Clock{plan: p, nodes: limiting[:min(1, len(limiting))], Inputs: inputsOf(limiting...)}
	c.HasLimit = len(limiting) > 0 && p.lagsTask(s, limiting)
	if c.KeepsOrder = !c.HasLimit; c.HasLimit {
		c.leaders = inputsOf(users...)
		return c
	}
	for _, in := range s.Inputs {
		c.leaders = append(c.leaders, in.Node)
	}
	c.Inputs = append(c.Inputs, c.leaders...)
	return c
}

// WaitsForCommits reports whether any clock or sorted input goes by what other tasks commit.
func (p *Plan) WaitsForCommits() bool {
	return slices.ContainsFunc(p.graph.Subs, func(s *graph.Sub) bool {
		sorts := slices.ContainsFunc(s.Inputs, func(in *graph.Input) bool { return in.IsSorted })
		hasWatermark := p.HasLimits(s) && slices.ContainsFunc(s.Inputs, (*graph.Input).HasUpstream)
		return sorts || hasWatermark
	})
}

// FollowsTopic reports whether a topic of the application is before the clock.
func (c *Clock) FollowsTopic() bool {
	return slices.ContainsFunc(graph.Walk(streamsOf, c.Inputs...), func(n *graph.Node) bool {
		in := c.plan.flow.Input[n]
		return in != nil && in.HasUpstream()
	})
}

// FollowsSorter reports whether all records of the clock's sources reach it, by way of an InOrder.
// Without that operator, the records that wait there would have moved the clock.
func (c *Clock) FollowsSorter() bool {
	before := graph.Walk(streamsOf, c.Inputs...)
	return slices.ContainsFunc(before, (*graph.Node).Sorts) &&
		!slices.ContainsFunc(before, func(n *graph.Node) bool { return !n.Sorts() && !n.PassesAll() })
}

// FollowsRegroup reports whether a Regroup is before the clock. Its watermark is then at the end of
// the next window, which no record may have reached.
func (c *Clock) FollowsRegroup() bool {
	return slices.ContainsFunc(graph.Walk(c.plan.before, c.Inputs...), func(n *graph.Node) bool { return n.Regroups })
}

// clocksBehind returns the nodes with clocks that the results of the clock's nodes reach. For
// lenders the walk ends at a Regroup, which waits for a quiet partition rather than lose records.
func (c *Clock) clocksBehind(forLenders bool) (all []Lender) {
	f := c.plan.flow
	var from, ends []Lender
	for _, n := range c.nodes {
		from = append(from, Lender{Node: n})
	}
	behind := graph.Walk(func(x Lender) (next []Lender) {
		for _, n := range f.After[x.Node] {
			y := Lender{Node: n, IsRemote: x.IsRemote || f.Input[n] != nil}
			if x.For != nil || c.plan.isLink(x.Node, n) {
				y.For = n
			}
			if !c.plan.passesOn(x.Node, n) {
				ends = append(ends, y)
			} else if !n.Regroups || !forLenders {
				next = append(next, y)
			}
		}
		return next
	}, from...)
	return slices.DeleteFunc(append(behind[len(from):], ends...), func(x Lender) bool {
		// Final results go by the clock of their windows. Past a table, they say that results wait.
		return !c.plan.hasClock(x.Node) || x.Node.Sends == graph.Finals && x.For == nil
	})
}

// HasClockBehind reports whether the holds of the clock's nodes can keep another clock back.
func (c *Clock) HasClockBehind() bool { return len(c.clocksBehind(false)) > 0 }

// HasProcessorBehind reports whether they can keep a processor of another task back. Only committed
// offsets tell whether that has timers.
func (c *Clock) HasProcessorBehind() bool {
	return slices.ContainsFunc(c.clocksBehind(false), func(x Lender) bool { return x.IsRemote && x.Node.IsProcessor })
}

// Lenders returns those whose records reach the clock. withBehind adds those that reach a clock
// behind it: a quiet partition would hold that one for ever. In one log, it also adds the other
// partitions of all these sources, or the partition of a key would decide whether its results come.
func (c *Clock) Lenders(withBehind bool) []Lender {
	known := &c.lenders[0]
	if withBehind {
		known = &c.lenders[1]
	}
	if *known != nil {
		return *known
	}
	p := c.plan
	var from []Lender
	for _, n := range c.leaders {
		from = append(from, Lender{Node: n, IsRemote: withBehind && p.IsOneLog()})
	}
	if withBehind {
		for _, x := range c.clocksBehind(true) {
			for _, n := range inputsOf(x.Node) {
				from = append(from, Lender{n, x.IsRemote || p.IsOneLog(), x.For})
			}
		}
	}
	own := p.flow.Downstream(nil, c.nodes...) // their times follow from this clock, and must not drive it
	*known = slices.DeleteFunc(graph.Walk(func(x Lender) (next []Lender) {
		for _, n := range p.before(x.Node) {
			next = append(next, Lender{n, x.IsRemote || p.flow.Input[x.Node] != nil, x.For})
		}
		return next
	}, from...), func(x Lender) bool {
		in := p.flow.Input[x.Node]
		isOwn := slices.Contains(own, x.Node) && !slices.Contains(c.leaders, x.Node)
		return isOwn || !x.Node.IsProcessor && (in == nil || in.Repartition)
	})
	return *known
}

// HasRemoteLenders reports whether some of Lenders are in other tasks, so that their times come
// only with committed offsets.
func (c *Clock) HasRemoteLenders(withBehind bool) bool {
	return slices.ContainsFunc(c.Lenders(withBehind), func(l Lender) bool { return l.IsRemote })
}

// LeastKept is for how many ms a hold may delay a clock that only forgets, at least.
const LeastKept = 3_600_000

// Outgrows reports whether a hold has kept the stores of a node from forgetting for longer than
// their entries live, and than LeastKept. It is false for a node that forgets nothing.
func (p *Plan) Outgrows(n *graph.Node, hold, newest int64) bool {
	life := p.life(n)
	return life > 0 && span.Sub(newest, max(life, LeastKept)) > hold
}

// isLink reports whether a node follows another only by linkReaders, and gets none of its records.
func (p *Plan) isLink(from, n *graph.Node) bool { return !slices.Contains(p.flow.Before[n], from) }

// passesOn reports whether what follows a node waits for a hold before it. A store that is only
// linked and forgets without deletes keeps nothing waiting.
func (p *Plan) passesOn(from, n *graph.Node) bool { return !p.isLink(from, n) || p.expiring(n) != nil }

// Keeps reports whether a hold of a node keeps a clock behind it from a result that would be due at
// the newest time. hasTimers reports whether a processor has timers of stream time.
//
// A clock that only forgets can wait. It counts only if others fill its store meanwhile, and once
// the hold is older than its entries get: the store would grow without end.
//
// A clock behind a Regroup counts only if isDue is set: the sources of the node itself have passed
// its due time. Those of other partitions must not close its windows.
func (p *Plan) Keeps(n *graph.Node, hold, newest int64, isDue bool, hasTimers func(*graph.Node) bool) (keeps bool) {
	type edge struct {
		from      *graph.Node
		hold      int64
		hasOthers bool
	}
	graph.Walk(func(e edge) (next []edge) {
		for _, m := range p.flow.After[e.from] {
			hasOthers := e.hasOthers || len(p.flow.Before[m]) > 1 || p.flow.Input[m] != nil && p.Races() && p.writerTasks(m) > 1
			switch hasOthers = hasOthers || p.isLink(e.from, m); {
			case m.Regroups && !isDue:
			case m.Regroups && m.Earliest != nil:
				next = append(next, edge{m, m.Earliest(e.hold), hasOthers})
			case m.Earliest != nil && m.Holds == graph.UntilEventTime: // the watermark behind it moves only if this one does
				keeps = keeps || m.Earliest(newest) > m.Earliest(e.hold)
			case m.Holds == graph.UntilEventTime || m.IsProcessor && hasTimers(m):
				keeps = keeps || newest > e.hold
			default:
				keeps = keeps || hasOthers && p.Outgrows(m, e.hold, newest)
				if p.passesOn(e.from, m) {
					next = append(next, edge{m, e.hold, hasOthers})
				}
			}
		}
		return next
	}, edge{from: n, hold: hold})
	return keeps
}
