package graph

import (
	"cmp"
	"slices"

	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/collection"
)

// InputOrder says how a task orders the records of an input: see package order.
type InputOrder struct {
	// HasRows is set if a join or a processor looks up rows that come from the input. They go before
	// records of the same time.
	HasRows bool
	// Rank orders the users' topics among records of the same time: tables first, and then by name.
	Rank uint32
	Load Load
	// AwaitsLoad is set if AwaitsRows is for rows that are loaded first, and AwaitsOnlyLoad too if the
	// stream waits for no later ones.
	AwaitsLoad, AwaitsOnlyLoad bool
	// IsSorted is set for a repartition topic of an ordered graph, unless it takes any order, or
	// closes a cycle of sub-topologies. There each record would wait for a round trip of the one
	// before it.
	IsSorted bool
	// HasLatePlaces is set for a topic that takes any order, if nothing upstream can delay a record.
	// A record that is far behind its place has that in a stamp there: see order.Lagging.
	HasLatePlaces bool
	// UpstreamRanks spans the ranks of the sources that feed a sorted input.
	UpstreamRanks Ranks
	// Delay is the worst that can keep records behind their places. It is set only with ordering.
	Delay Delay
	Sorting
}

// Load says which records of a table come before all others.
type Load uint8

// What is loaded first.
const (
	LoadsNothing  Load = iota
	LoadsSnapshot      // the rows of a database's snapshot with which the topic begins
	LoadsAll           // all at the first start, by topology.Topic.LoadFirst
)

// Delay says why results may be sent after those of later records.
type Delay uint8

// The delays, from the least to the worst.
const (
	NoDelay     Delay = iota
	MaybeTimers       // a processor may start periodic timers
	ByTimers          // keyed timers, or the deletes of a TTL: holds say how late they may be
	AnyDelay
)

// lookUp is a node that reads the rows of a table, with all nodes before each of its two sides.
type lookUp struct {
	node          *Node
	stream, table []*Node
	store         string
	writers       []*Node // of the store
	isVersioned   bool
}

// readsHistory reports whether the node finds the rows of a record's time in any order. A processor
// with a versioned store is taken to do so.
func (x *lookUp) readsHistory() bool { return x.node.JoinsAsOf || x.isVersioned && x.node.IsProcessor }

func (f *Flow) lookUps() (all []lookUp) {
	for _, n := range f.Nodes {
		stores := n.Stores
		if n.LooksUpRows {
			stores = n.Lookups
		}
		for _, store := range stores {
			writers := slices.DeleteFunc(slices.Clone(f.Writers[store]), func(m *Node) bool { return m.IsProcessor })
			if len(writers) == 0 {
				continue
			}
			x := lookUp{node: n, stream: f.Upstream(nil, f.senders(n)...), store: store, writers: writers,
				isVersioned: f.StoreOf(writers[0]).Layout.Form == state.ByVersion}
			x.table = slices.DeleteFunc(f.Upstream(nil, writers...), func(m *Node) bool { return slices.Contains(x.stream, m) })
			all = append(all, x)
		}
	}
	return all
}

func (f *Flow) inputsAmong(nodes []*Node) (all []*Input) {
	for _, n := range nodes {
		if in := f.Input[n]; in != nil {
			all = append(all, in)
		}
	}
	return all
}

// PlanOrder sets the InputOrder of all inputs. Call it once, after LinkTopics, and after LoadsAll,
// AwaitsRows and Sorting are set.
func (g *Graph) PlanOrder() {
	f := NewFlow(Parents|Repartitions, g.Subs...)
	lookUps := f.lookUps()
	for _, x := range lookUps {
		for _, in := range f.inputsAmong(x.table) {
			in.HasRows = true
		}
	}
	for _, out := range g.Outputs() {
		out.KeepsOrder = g.IsOrdered || slices.ContainsFunc(out.Node.Parents, func(n *Node) bool { return n.Sends != Events })
	}
	g.rankSources()
	if g.IsOrdered {
		g.findSorted()
		f.findUpstreamRanks()
		f.findWriterDisorder()
		f.findDelays()
		for _, x := range lookUps {
			f.findLoads(x)
			f.findJoinDeadlines(x)
		}
		f.findGraceDeadlines()
		f.findTurnDeadlines()
		f.findSorterDeadlines()
		g.dropRereadDeadlines(f)
	}
	f.findOrigins()
	for _, x := range lookUps {
		f.awaitLoad(x)
	}
	for _, s := range g.Subs {
		s.endNeedlessWaits()
	}
}

func (g *Graph) rankSources() {
	sources := slices.DeleteFunc(g.Inputs(), func(in *Input) bool { return in.Repartition })
	slices.SortFunc(sources, func(a, b *Input) int { return cmp.Compare(a.Name, b.Name) })
	for i, in := range sources {
		in.Rank = uint32(i)
		if !in.HasRows {
			in.Rank += uint32(len(sources))
		}
	}
}

func (g *Graph) findSorted() {
	readers := func(from *Sub) []*Sub {
		isFed := func(in *Input) bool { return in.Repartition && len(outputsTo(in, []*Sub{from})) > 0 }
		return slices.DeleteFunc(slices.Clone(g.Subs), func(to *Sub) bool { return !slices.ContainsFunc(to.Inputs, isFed) })
	}
	for _, s := range g.Subs {
		downstream := Walk(readers, s)
		for _, in := range s.Inputs {
			in.IsSorted = in.Repartition && !in.TakesAnyOrder && len(outputsTo(in, downstream)) == 0
		}
	}
}

// findDelays sets Delay and HasLatePlaces. What an operator, a timer, a cycle or a user's topic has
// delayed is behind its place by design, and windows must wait for it.
func (f *Flow) findDelays() {
	for _, in := range f.inputsAmong(f.Nodes) {
		in.HasLatePlaces = in.TakesAnyOrder
	}
	for _, n := range f.Nodes {
		delay, reached := f.delayOf(n)
		keepsLatePlaces := delay == NoDelay
		if in := f.Input[n]; in != nil && in.HasUpstream() && !in.IsSorted {
			delay, reached = AnyDelay, f.Downstream(nil, n)
			keepsLatePlaces = keepsLatePlaces && !in.Linked && !in.ClosesCycle()
		}
		for _, in := range f.inputsAmong(reached) {
			in.Delay = max(in.Delay, delay)
			// The sink of HotKeys holds only records that are in time.
			isOwnSink := slices.Contains(f.Before[in.Node], n)
			in.HasLatePlaces = in.HasLatePlaces && (keepsLatePlaces || isOwnSink)
		}
	}
}

// delayOf returns why an operator may send results after those of later records, and the nodes that
// these results reach.
func (f *Flow) delayOf(n *Node) (d Delay, reached []*Node) {
	hasExpiringMembers := func(m *Node) bool {
		return m.Sends != Updates && slices.Contains(n.Together, m.WrittenStore) && f.StoreOf(m).TTL > 0
	}
	var stops func(*Node) bool
	switch {
	case f.hasKeyedTimers(n):
		d = ByTimers
	case n.IsProcessor:
		d = MaybeTimers
	case n.Holds != HoldsNothing || n.Earliest != nil:
		d = AnyDelay
	case n.Sends == Updates && slices.ContainsFunc(n.Parents, hasExpiringMembers):
		d = ByTimers // a distinct count falls, and no node drops that update
	case n.Sends == Updates && f.StoreOf(n).TTL > 0:
		d, stops = ByTimers, func(m *Node) bool { return m.DropsDeletes }
	default:
		return NoDelay, nil
	}
	reached = f.Downstream(stops, f.After[n]...)
	// Other state turns a delete into an update, which no node drops.
	if slices.ContainsFunc(reached, func(m *Node) bool { return m.Order != AnyOrder }) {
		return d, f.Downstream(nil, f.After[n]...)
	}
	if stops != nil {
		reached = slices.DeleteFunc(reached, stops)
	}
	return d, reached
}

func (f *Flow) hasKeyedTimers(n *Node) bool {
	return slices.ContainsFunc(f.Sub[n].Stores, func(d *state.Decl) bool {
		return d.Kind == collection.TimersKind && slices.Contains(n.Stores, d.Name)
	})
}

// ReachOfTimers returns, for each node whose keyed timers or TTL send results, the nodes that may
// send these results or what follows from them.
func (g *Graph) ReachOfTimers() map[*Node][]*Node {
	f, all := NewFlow(Parents|Repartitions, g.Subs...), make(map[*Node][]*Node)
	for _, n := range f.Nodes {
		if delay, reached := f.delayOf(n); delay == ByTimers {
			all[n] = append(reached, n)
		}
	}
	return all
}

// findLoads finds the tables whose times cannot be compared with those of their stream.
func (f *Flow) findLoads(x lookUp) {
	if x.isVersioned { // it finds rows by their times in any order
		return
	}
	for _, in := range f.tableSources(x) {
		if in.IsCaptured {
			in.Load = max(in.Load, LoadsSnapshot)
		}
	}
}

func (f *Flow) hasTimedStream(x lookUp) bool {
	return slices.ContainsFunc(f.inputsAmong(x.stream), func(in *Input) bool { return in.HasOwnTime })
}

// tableSources returns the users' topics whose records become the rows that a node looks up. Those
// that are only aggregated are not among them.
func (f *Flow) tableSources(x lookUp) []*Input {
	rows := slices.DeleteFunc(slices.Clone(x.table), func(n *Node) bool { return !n.ReplacesRows })
	return slices.DeleteFunc(f.inputsAmong(f.Upstream(nil, rows...)), func(in *Input) bool {
		return in.HasUpstream() || !slices.Contains(x.table, in.Node)
	})
}

// awaitLoad makes a stream wait for loaded rows that pass a repartition topic which is not sorted.
func (f *Flow) awaitLoad(x lookUp) {
	for _, table := range f.inputsAmong(x.table) {
		if !table.Repartition || f.Sub[table.Node] != f.Sub[x.node] {
			continue
		}
		before := f.Upstream(nil, table.Node)[1:]
		origins := f.inputsAmong(before)
		isLoaded := slices.ContainsFunc(origins, func(in *Input) bool { return in.Load != LoadsNothing })
		// A stream that feeds the table would wait for itself.
		isOwn := slices.ContainsFunc(origins, func(in *Input) bool { return !slices.Contains(x.table, in.Node) })
		if !isLoaded || isOwn {
			continue
		}
		slices.Reverse(origins)
		table.AwaitedOrigins = origins
		for _, stream := range f.inputsAmong(x.stream) {
			if f.Sub[stream.Node] == f.Sub[x.node] && !stream.HasRows {
				stream.AwaitsOnlyLoad = stream.AwaitsOnlyLoad || !stream.AwaitsRows
				stream.AwaitsRows, stream.AwaitsLoad = true, true
			}
		}
	}
}

// endNeedlessWaits ends the waits for rows that come in order anyway.
func (s *Sub) endNeedlessWaits() {
	isUnsorted := func(in *Input) bool { return in.Repartition && !in.IsSorted }
	hasWaits := false
	for _, in := range s.Inputs {
		if in.IsSorted && !slices.ContainsFunc(in.AwaitedOrigins, isUnsorted) {
			in.AwaitedOrigins = nil
		}
		hasWaits = hasWaits || in.AwaitedOrigins != nil
	}
	for _, in := range s.Inputs {
		in.AwaitsRows = in.AwaitsRows && hasWaits
	}
}
