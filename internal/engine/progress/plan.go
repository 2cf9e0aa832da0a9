package progress

import (
	"slices"
	"sync"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/state"
)

// Plan is what the graph says about event time. It does not change, so tasks share it.
//
// Most clocks need no limit. Their records keep the order in which one task has read its sources,
// so the largest time that they have seen is no later than their watermark.
type Plan struct {
	flow  *graph.Flow // also leads from a table to a join that waits for it; see also linkReaders
	graph *graph.Graph
	// tasks returns the number of tasks of a sub-topology. It may be nil if they do not race.
	tasks  func(*graph.Sub) int32
	races  bool
	orders map[*graph.Node]order
	// repeats is set if a topic may get its records again, from the last commit of its writer on.
	repeats bool
	// readers are, by store, the nodes beside its first writer whose inputs limit its clock.
	readers map[string][]*graph.Node
	meets   map[*graph.Node]bool // sources: see Meets
	sinks   map[*graph.Node]*Sink
	depths  func() depths
	alignment
	isOrdered bool // see IsOneLog
	// timerReach is graph.Graph.ReachOfTimers. It is set only in one log.
	timerReach map[*graph.Node][]*graph.Node
}

// order describes the records on an edge. Calls change only hasHeldTombstones: their results keep
// their order, and what meets them waits.
type order struct {
	// isLost is set if records may be further behind one another than they were in their partitions.
	isLost bool
	// delay is the last topic on the path; nil if there is none. It keeps the order of its own
	// records, but not with those that have not passed it.
	delay *graph.Node
	// isCombined is set if the order is kept only for the next aggregation: see topology.HotKeys.
	isCombined bool
	// hasCopies is set if second copies of records may come, and reach a join. Only that needs a limit
	// for them: it would send them as unmatched, where other operators drop them.
	hasCopies bool
	// hasRaced is set if the records have passed a sorting topic that several tasks write. It has a
	// watermark like any other topic, but its reader takes the records in the order of time.
	hasRaced bool
	// hasHeldTombstones is set if a call may send the result for an imported tombstone when its input
	// has come as far as its Kafka timestamp. A clock without a limit would believe that time, and
	// close the windows of the import (TestHeldTombstoneClosesNoWindowWhenTheImportEnds).
	hasHeldTombstones bool
}

// Sink is a node that writes a topic with a watermark.
type Sink struct {
	Node *graph.Node
	Hold meta.Mark // zero if nothing before it in its task can hold at a commit
	// Inputs are the sources of its sub-topology that reach it.
	Inputs          []*graph.Node
	formula, former *Formula
}

// New returns the plan of a graph. tasks returns the number of tasks of a sub-topology. If it
// is nil, they do not race.
func New(g *graph.Graph, tasks func(*graph.Sub) int32) *Plan { return NewFor(g, tasks, false) }

// NewInTurns is New for a driver that takes each record through the whole topology before the next.
func NewInTurns(g *graph.Graph, tasks func(*graph.Sub) int32) *Plan {
	return (&Plan{tasks: tasks}).complete(g)
}

// Graph returns the graph of the plan, without the matches of its patterns.
func (p *Plan) Graph() *graph.Graph { return p.graph }

// NewFor is New for a guarantee. At-least-once, tasks write records again after a crash.
func NewFor(g *graph.Graph, tasks func(*graph.Sub) int32, isAtLeastOnce bool) *Plan {
	return (&Plan{tasks: tasks, races: tasks != nil, repeats: isAtLeastOnce}).complete(g)
}

// complete fills in what follows from the graph, and returns p.
func (p *Plan) complete(g *graph.Graph) *Plan {
	g = g.Resolve(nil) // the plan goes by nodes, which the matches of a pattern share
	f := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Links, g.Subs...)
	p.flow, p.graph, p.isOrdered = f, g, g.IsOrdered
	p.orders, p.meets, p.sinks = make(map[*graph.Node]order), make(map[*graph.Node]bool), make(map[*graph.Node]*Sink)
	if p.isOrdered {
		p.timerReach = g.ReachOfTimers()
	}
	for _, n := range f.Nodes {
		if n.Returns != nil {
			f.Before[n] = streamsOf(n)
			f.After[n.Returns] = slices.DeleteFunc(f.After[n.Returns], func(m *graph.Node) bool { return m == n })
		}
		if n.Rows != nil && !n.GetsUpdates {
			f.Before[n], f.After[n.Rows] = append(f.Before[n], n.Rows), append(f.After[n.Rows], n)
		}
	}
	p.findReaders()
	p.linkReaders()
	for _, n := range f.Nodes {
		if p.out(n); f.Output[n] != nil && len(f.After[n]) > 0 {
			p.addSink(n)
		}
	}
	p.findMeetings()
	p.align(g)
	p.depths = sync.OnceValue(p.findDepths)
	return p
}

// Races reports whether tasks run at their own speeds.
func (p *Plan) Races() bool { return p.races }

// IsOneLog reports whether tasks take their records as from one log: see graph.Graph.IsOrdered.
func (p *Plan) IsOneLog() bool { return p.isOrdered }

// HoldsBack reports whether the hold of a node counts for the outputs of some nodes downstream. In
// one log, that of deletes ends where they are dropped. Otherwise records of other inputs would
// overtake what is due downstream, since no record waits for a clock.
func (p *Plan) HoldsBack(holder *graph.Node, of []*graph.Node) bool {
	reached, isKnown := p.timerReach[holder]
	return !isKnown || slices.ContainsFunc(of, func(n *graph.Node) bool { return slices.Contains(reached, n) })
}

func (p *Plan) addSink(n *graph.Node) {
	s, of, none := &Sink{Node: n}, []*graph.Node{n}, func(*graph.Node) bool { return false }
	s.formula, s.former = NewFormula(of, none), newFormula(of, none, formerEarliest)
	for _, m := range graph.Walk(streamsOf, n) {
		if p.flow.Input[m] != nil {
			s.Inputs = append(s.Inputs, m)
		}
		if p.holdsAtCommit(m) {
			s.Hold = meta.Hold.Of(p.flow.Output[n].Full(""))
		}
	}
	p.sinks[n] = s
}

func (p *Plan) holdsAtCommit(n *graph.Node) bool {
	return n.Holds != graph.HoldsNothing && n.Holds != graph.UntilCommit || p.expiring(n) != nil ||
		p.Races() && p.returnsTo(n) != nil
}

// Sinks returns the sinks of a sub-topology whose topics have watermarks.
func (p *Plan) Sinks(s *graph.Sub) (all []*Sink) {
	for _, out := range s.Outputs {
		if x := p.sinks[out.Node]; x != nil {
			all = append(all, x)
		}
	}
	return all
}

// expiring returns the store of a node if its TTL can make the node send deletes; else nil.
func (p *Plan) expiring(n *graph.Node) *state.Decl {
	if n.WrittenStore == "" || n.IsProcessor || p.flow.StoreOf(n).TTL <= 0 {
		return nil
	}
	return p.flow.StoreOf(n)
}

// users returns the nodes that use a store, its writers first.
func (p *Plan) users(s *graph.Sub, store string) []*graph.Node {
	all := slices.Clone(p.flow.Writers[store])
	for _, uses := range []func(*graph.Node) []string{
		func(n *graph.Node) []string { return n.Together }, func(n *graph.Node) []string { return n.Lookups },
	} {
		for _, n := range s.Nodes {
			if slices.Contains(uses(n), store) && !slices.Contains(all, n) {
				all = append(all, n)
			}
		}
	}
	return all
}

// findReaders leaves out the users of a store that get its deletes, also by way of another store's
// clock. The store would wait for itself.
func (p *Plan) findReaders() {
	p.readers = make(map[string][]*graph.Node)
	limits := make(map[*graph.Node][]*graph.Node) // the writers whose deletes wait for a node's output
	for _, s := range p.graph.Subs {
		for _, d := range s.Stores {
			if users := p.users(s, d.Name); len(users) > 1 {
				p.readers[d.Name] = users[1:]
				for _, from := range inputsOf(users[1:]...) {
					if p.expiring(users[0]) == d {
						limits[from] = append(limits[from], users[0])
					}
				}
			}
		}
	}
	for _, n := range p.flow.Nodes {
		if d := p.expiring(n); d != nil {
			behind := graph.Walk(func(m *graph.Node) []*graph.Node { return slices.Concat(p.flow.After[m], limits[m]) }, n)
			p.readers[d.Name] = slices.DeleteFunc(p.readers[d.Name], func(m *graph.Node) bool {
				return slices.ContainsFunc(inputsOf(m), func(from *graph.Node) bool { return slices.Contains(behind, from) })
			})
		}
	}
}

// linkReaders leads from the inputs of a store's other users to its writer. A hold there keeps the
// store's clock back, and through its deletes the clocks behind the writer.
func (p *Plan) linkReaders() {
	f := p.flow
	for _, n := range f.Nodes {
		if n.WrittenStore == "" || p.life(n) == 0 {
			continue
		}
		others := slices.DeleteFunc(slices.Clone(p.readers[n.WrittenStore]), func(m *graph.Node) bool {
			return slices.Contains(m.Together, n.WrittenStore)
		})
		if p.expiring(n) != nil { // the writers of a cogroup share one clock
			others = append(others, f.Writers[n.WrittenStore]...)
		}
		for _, from := range inputsOf(others...) {
			if !slices.Contains(f.After[from], n) && !slices.Contains(f.Downstream(nil, n), from) {
				f.After[from] = append(f.After[from], n)
			}
		}
	}
}

// inputsOf returns the nodes whose records reach some nodes at once. A source stands for itself.
func inputsOf(nodes ...*graph.Node) (all []*graph.Node) {
	for _, n := range nodes {
		if all = append(all, streamsOf(n)...); len(n.Parents) == 0 {
			all = append(all, n)
		}
	}
	return all
}

// merged returns the order of the records of some nodes together.
func (p *Plan) merged(nodes []*graph.Node) (o order) {
	for i, n := range nodes {
		x := p.out(n)
		o = order{isLost: o.isLost || x.isLost || i > 0 && x.delay != o.delay, delay: x.delay,
			isCombined: o.isCombined || x.isCombined, hasCopies: o.hasCopies || x.hasCopies,
			hasRaced: o.hasRaced || x.hasRaced, hasHeldTombstones: o.hasHeldTombstones || x.hasHeldTombstones}
	}
	return o
}

// out returns the order of a node's output.
func (p *Plan) out(n *graph.Node) (o order) {
	o, ok := p.orders[n]
	if ok || p.flow.Sub[n] == nil {
		return o
	}
	if in := p.flow.Input[n]; in != nil {
		o = p.merged(p.flow.Before[n])
		o.isLost = o.isLost || o.hasHeldTombstones // the time of the partition is then no watermark
		if p.races && (in.HasUpstream() || in.AwaitsRows) {
			if in.Sorts != nil && !in.AwaitsRows {
				// Timers and TTLs must go by all records of the task, as they would behind the user's topic.
				o.hasRaced = p.writerTasks(n) > 1
			} else {
				o.isLost, o.delay = o.isLost || p.writerTasks(n) > 1, n
			}
			o.hasCopies = p.repeats && slices.ContainsFunc(p.flow.Downstream(nil, n), p.isJoin)
		} else if slices.ContainsFunc(graph.Walk(streamsOf, p.flow.Before[n]...), p.holdsAtCommit) {
			o.delay = n // timers before the topic go by the time of another task
			// An InOrder must wait for those of a quiet task, as it does where tasks race.
			o.isLost = o.isLost || p.isOrdered && slices.ContainsFunc(p.flow.Downstream(nil, n), (*graph.Node).Sorts)
		} else if in.Load != graph.LoadsNothing {
			o.delay = n // its rows overtake the records of other inputs
		}
		isUnsorted := p.isOrdered && !in.IsSorted && (in.TakesAnyOrder || in.Linked)
		if !p.races && isUnsorted && p.isWrittenOutOfTurn(n, o) {
			o.isLost = true
		}
		p.orders[n] = o
		return o
	}
	switch o = p.merged(streamsOf(n)); {
	case n.Holds == graph.UntilCommit && n.Sends == graph.Events:
		o.isCombined = true
	case n.Holds == graph.UntilEventTime, n.Holds == graph.UntilCommit, n.Earliest != nil,
		o.isCombined && n.WrittenStore != "":
		o.isLost = true
	case n.Holds == graph.UntilAnswer && p.isOrdered && p.getsTombstones(n):
		o.hasHeldTombstones = true
	}
	// Timers and deletes come in the order of the task's records, as long as they go by nothing else.
	if d := p.expiring(n); d != nil || n.IsProcessor {
		s, users := p.flow.Sub[n], []*graph.Node{n}
		if d != nil {
			users = append(users, p.readers[d.Name]...)
		}
		isLed := len(p.sourcesOf(n)) < len(s.Inputs)
		o.isLost = o.isLost || isLed || p.lagsTask(s, users)
	}
	p.orders[n] = o
	return o
}

// getsTombstones reports whether a node is downstream of a table with TimedBy, whose tombstones
// have only their Kafka timestamps.
func (p *Plan) getsTombstones(n *graph.Node) bool {
	return slices.ContainsFunc(graph.Walk(p.before, n), func(table *graph.Node) bool {
		return table.ReplacesRows && slices.ContainsFunc(graph.Walk(p.before, table), (*graph.Node).HasTimedBy)
	})
}

// isWrittenOutOfTurn reports whether, even without a race, one task may write later records to the
// topic of a source before another writes earlier ones. That takes something upstream that waits,
// such as timers or records to be sorted: each task releases its own all at once.
func (p *Plan) isWrittenOutOfTurn(source *graph.Node, o order) bool {
	hasWaits, hasWriters := o.delay != nil, false
	for _, n := range graph.Walk(p.before, source) {
		if in := p.flow.Input[n]; in != nil {
			hasWaits = hasWaits || in.IsSorted
			hasWriters = hasWriters || p.tasks != nil && p.writerTasks(n) > 1
		}
	}
	return hasWaits && hasWriters
}

// isJoin reports whether a node looks for partners that expire.
func (p *Plan) isJoin(n *graph.Node) bool {
	return slices.ContainsFunc(n.Lookups, func(store string) bool {
		return slices.ContainsFunc(p.flow.Writers[store], func(writer *graph.Node) bool { return p.life(writer) > 0 })
	})
}

// joinsCopies reports whether a node is a join that may get second copies. In a join of two
// streams, the node behind both sides has their clock.
func (p *Plan) joinsCopies(n *graph.Node) bool {
	isOwn := func(store string) bool { return slices.Contains(n.Together, store) }
	isSide := func(m *graph.Node) bool { return p.isJoin(m) && slices.ContainsFunc(m.Lookups, isOwn) }
	return (p.isJoin(n) || slices.ContainsFunc(n.Parents, isSide)) && p.merged(inputsOf(n)).hasCopies
}

// sourcesOf returns the sources of its own sub-topology that reach a node.
func (p *Plan) sourcesOf(n *graph.Node) []*graph.Node {
	return slices.DeleteFunc(graph.Walk(streamsOf, n), func(m *graph.Node) bool { return p.flow.Input[m] == nil })
}

func (p *Plan) writerTasks(source *graph.Node) (n int32) {
	var subs []*graph.Sub
	for _, sink := range p.flow.Before[source] {
		if s := p.flow.Sub[sink]; !slices.Contains(subs, s) {
			subs, n = append(subs, s), n+p.tasks(s)
		}
	}
	return n
}

// lagsTask reports whether the records that reach some nodes may be behind the newest record of
// their task by more than their own lag.
func (p *Plan) lagsTask(s *graph.Sub, nodes []*graph.Node) bool {
	o, task := p.merged(inputsOf(nodes...)), order{}
	if len(s.Inputs) == 1 {
		task = p.out(s.Inputs[0].Node)
	} else {
		task.isLost = slices.ContainsFunc(s.Inputs, func(in *graph.Input) bool {
			if in.Sorts != nil {
				o := p.out(in.Node)
				return o.isLost || o.delay != nil
			}
			return in.HasUpstream() || in.Load != graph.LoadsNothing
		})
	}
	return o.isLost || task.isLost || o.delay != task.delay || slices.ContainsFunc(nodes, p.joinsCopies)
}

// IsOrdered reports whether the time of an input's partition is a watermark.
func (p *Plan) IsOrdered(in *graph.Input) bool {
	o := p.orders[in.Node]
	return !o.isLost && !o.isCombined && !o.hasCopies && !o.hasRaced
}

// life returns for how long the operator of a node keeps entries by event time, in ms; 0 if it has
// no such store.
func (p *Plan) life(n *graph.Node) (ms int64) {
	if s := p.flow.Sub[n]; s != nil {
		for _, d := range s.Stores {
			if d.Name == n.WrittenStore || slices.Contains(n.Together, d.Name) {
				ms = max(ms, d.Life())
			}
		}
	}
	return ms
}

// IsReadLater reports whether another operator looks up the windows of a store for records that may
// be behind those of its task. The store then forgets no earlier than by Plan.OfStore.
func (p *Plan) IsReadLater(s *graph.Sub, store string) bool {
	others := slices.DeleteFunc(slices.Clone(p.readers[store]), func(n *graph.Node) bool {
		return slices.Contains(n.Together, store) || len(n.Parents) > 0 && p.flow.StoreOf(n.Parents[0]).Layout.IsAppended
	})
	hasWindows := slices.ContainsFunc(s.Stores, func(d *state.Decl) bool { return d.Name == store && d.HasRetention() })
	return hasWindows && len(others) > 0 && p.lagsTask(s.Declared(), others)
}

// hasClock reports whether a node may go by event time.
func (p *Plan) hasClock(n *graph.Node) bool {
	return n.IsProcessor || n.Holds == graph.UntilEventTime || p.life(n) > 0
}

// findMeetings finds the sources whose records reach a clock that has no limit.
func (p *Plan) findMeetings() {
	for _, n := range p.flow.Nodes {
		if p.hasClock(n) && (!n.IsProcessor || len(n.Stores) > 0) && !p.OfOperator(n).HasLimit {
			for _, m := range graph.Walk(p.before, p.OfOperator(n).Inputs...) {
				// The task of a processor knows by itself whether that has timers.
				p.meets[m] = p.meets[m] || !n.IsProcessor || p.flow.Sub[m] != p.flow.Sub[n]
			}
		}
	}
}

// before returns the nodes whose records reach a node at once, or through its topic.
func (p *Plan) before(n *graph.Node) []*graph.Node {
	if p.flow.Input[n] != nil {
		return p.flow.Before[n]
	}
	return streamsOf(n)
}

// Meets reports whether the records of a source reach a clock without a limit. Its task must then
// take them in the order of time with those of its other such sources.
func (p *Plan) Meets(in *graph.Input) bool { return p.meets[in.Node] }

// HasLimits reports whether the clocks of a sub-topology may be behind their records.
func (p *Plan) HasLimits(s *graph.Sub) bool { return p.limited[s.ID] }

// findLimits is HasLimits, before it is known.
func (p *Plan) findLimits(s *graph.Sub) bool {
	return p.HasWatermark(s) || slices.ContainsFunc(s.Nodes, func(n *graph.Node) bool {
		switch {
		case n.Holds == graph.UntilAnswer && slices.ContainsFunc(s.Nodes, p.hasClock),
			p.flow.Input[n] != nil && !p.IsOrdered(p.flow.Input[n]), p.IsReadLater(s, n.WrittenStore):
			return true
		case !p.hasClock(n):
			return false
		}
		isOfTask := n.IsProcessor || slices.ContainsFunc(s.Stores, func(d *state.Decl) bool {
			return d.TTL > 0 && (d.Name == n.WrittenStore || slices.Contains(n.Together, d.Name))
		})
		users := append([]*graph.Node{n}, p.readers[n.WrittenStore]...)
		return p.OfOperator(n).HasLimit || isOfTask && p.lagsTask(s, users)
	})
}
