package places

import (
	"context"
	"slices"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/input"
	"github.com/kolkstreams/kolk/internal/engine/order"
)

// A tombstone after a backdated row goes at an estimate if it is part of an import, and at its
// timestamp otherwise. The other inputs of its task decide: see internal/engine/order/tombstone.go.
// A command that stops sources at a place must foresee that. Otherwise it lets a task delete a row,
// and leaves earlier records for later.
//
// It goes by the committed places, the first unread records, and those in repartition topics. Where
// these leave a doubt, it keeps the estimate, so the tombstone may still go too early:
//
//   - The backlog of another input begins before the estimate, and then skips to the present.
//   - The task has taken nothing recent yet, and the records on their way to it cannot be read:
//     behind an operator that holds results, a loop, a topic that is written with To, or an open
//     transaction.
//   - The tombstone lies before the tail that FirstAfter reads, and only backdated rows follow it.

// otherInputs says how far the task of a table has come with its other inputs.
type otherInputs struct {
	reached int64 // the latest place that it has taken from them
	next    int64 // the earliest place that they may still bring, or engine.Never
}

// areLive reports whether a tombstone in doubt goes at its timestamp.
func (o *otherInputs) areLive(turn *order.Turn) bool {
	// Inputs that are still before the estimate will most likely pass through the time after it.
	mayShowImport := turn.IsDueBefore(max(o.next, turn.Time))
	return turn.IsLeftBehind(o.reached) || !mayShowImport
}

// WithOtherInputs returns a copy of some sources, in which the tables know how far their tasks have
// come. Scan then tells a live tombstone from one of an import. The application must be at rest.
func (r Reader) WithOtherInputs(ctx context.Context, sources []Unread) ([]Unread, error) {
	s := standings{reader: r, sources: sources, first: make(map[int]int64),
		inFlight: make(map[*graph.Input]map[int32]int64),
		flow:     graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, r.Cluster.Graph.Subs...)}
	if !slices.ContainsFunc(sources, s.weighsTombstones) {
		return sources, nil
	}
	var err error
	s.committed, err = r.Cluster.Committed(ctx, false)
	if err != nil {
		return nil, err
	}
	out := slices.Clone(sources)
	for i, table := range sources {
		if !s.weighsTombstones(table) {
			continue
		}
		out[i].others, err = s.otherInputsOf(ctx, table)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// standings finds out where the inputs of an application stand.
type standings struct {
	reader    Reader
	flow      *graph.Flow
	sources   []Unread
	committed cluster.GroupOffsets
	first     map[int]int64                    // see firstUnread
	inFlight  map[*graph.Input]map[int32]int64 // see firstsInFlight
}

func (s *standings) weighsTombstones(u Unread) bool {
	return input.WeighsOrderedTombstones(s.flow.Sub[u.Input.Node], u.Input)
}

func (s *standings) otherInputsOf(ctx context.Context, table Unread) (*otherInputs, error) {
	c, sub := s.reader.Cluster, s.flow.Sub[table.Input.Node]
	others := &otherInputs{reached: order.Beginning, next: engine.Never}
	var upstream []*graph.Node
	for _, in := range sub.Inputs {
		if !c.Graph.IsSource(in) {
			at := s.committed.At(in.Full(c.Application), table.Partition)
			others.reached = max(others.reached, at.Meta.Marked().Order.Place.Or(order.Beginning))
			upstream = append(upstream, s.flow.Upstream(nil, in.Node)...)
		}
	}
	mayBeInFlight := false
	for i, u := range s.sources {
		isOfSameTask := s.flow.Sub[u.Input.Node] == sub && u.Partition == table.Partition
		isUpstream := slices.Contains(upstream, u.Input.Node)
		if u.Topic == table.Topic || !isOfSameTask && !isUpstream {
			continue
		}
		first, err := s.firstUnread(ctx, i)
		if err != nil {
			return nil, err
		}
		others.next = min(others.next, first)
		reached := u.source().Time
		if isOfSameTask {
			others.reached = max(others.reached, reached)
		}
		// A source that has only loaded rows has a negative place, before that of every tombstone.
		mayBeInFlight = mayBeInFlight || isUpstream && reached >= 0
	}
	if mayBeInFlight {
		first, err := s.firstOnItsWay(ctx, upstream, sub, table.Partition)
		if err != nil {
			return nil, err
		}
		others.next = min(others.next, first)
	}
	return others, nil
}

// firstOnItsWay returns the earliest place that a task may still get from the topics between the
// nodes upstream of it, or engine.Never.
func (s *standings) firstOnItsWay(ctx context.Context, upstream []*graph.Node, sub *graph.Sub, task int32) (
	int64, error) {
	earliest := int64(engine.Never)
	for _, n := range upstream {
		in := s.flow.Input[n]
		if in == nil || s.reader.Cluster.Graph.IsSource(in) {
			continue
		}
		// A result that an operator still holds gets its own time as its place, which may be long past.
		mayGetHeldResults := in.Delay > graph.MaybeTimers
		if !in.IsSorted || mayGetHeldResults {
			return order.Beginning, nil
		}
		firsts, err := s.firstsInFlight(ctx, in)
		if err != nil {
			return 0, err
		}
		for partition, first := range firsts {
			// Records further upstream may go to any task.
			isForOtherTask := s.flow.Sub[n] == sub && partition != task
			if !isForOtherTask {
				earliest = min(earliest, first)
			}
		}
	}
	return earliest, nil
}

// firstsInFlight returns the earliest unread place in each partition of a repartition topic. It
// reads each topic only once.
func (s *standings) firstsInFlight(ctx context.Context, in *graph.Input) (map[int32]int64, error) {
	if firsts, isKnown := s.inFlight[in]; isKnown {
		return firsts, nil
	}
	c := s.reader.Cluster
	ranges, err := c.Ranges(ctx, cluster.Written, in.Full(c.Application))
	if cluster.IsGone(err) { // a new build's topic does not exist before its first run
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	stable := cluster.List(ctx, c.Client, cluster.Stable, in.Full(c.Application))
	firsts := make(map[int32]int64)
	for _, r := range ranges {
		// An open transaction hides the committed records behind it, and a read would wait for it.
		end, err := stable.At(r.Topic, r.Partition)
		if err != nil || end < r.End {
			firsts[r.Partition] = order.Beginning
			continue
		}
		firsts[r.Partition], err = FirstInFlight(ctx, c, r, s.committed.At(r.Topic, r.Partition).Committed)
		if err != nil {
			return nil, err
		}
	}
	s.inFlight[in] = firsts
	return firsts, nil
}

// firstUnread returns the place at which a source goes on. It reads each source only once.
func (s *standings) firstUnread(ctx context.Context, source int) (int64, error) {
	if at, isKnown := s.first[source]; isKnown {
		return at, nil
	}
	at, err := s.reader.First(ctx, s.sources[source:source+1])
	if err != nil {
		return 0, err
	}
	s.first[source] = at
	return at, nil
}
