package recompute

import (
	"slices"

	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// Bound divides event time, in ms. Results before Partial are known to rest on a part of their
// history. Results from From on are complete, and those in between may be. 0 stands for no result,
// and engine.Never for all.
type Bound struct{ Partial, From int64 }

func (b Bound) max(other Bound) Bound {
	return Bound{max(b.Partial, other.Partial), max(b.From, other.From)}
}

// moved applies f to the times that stand for neither no result nor all.
func (b Bound) moved(f func(int64) int64) Bound {
	for _, at := range []*int64{&b.Partial, &b.From} {
		if *at > 0 && *at != engine.Never {
			*at = f(*at)
		}
	}
	return b
}

// Limit says which results a cause concerns.
type Limit struct {
	*Cause
	Starts Bound // for results with a window, by its start
	Times  Bound // for any result, by its event time
	// Splits are no part of the bounds: one busy key would leave no session to check for any other.
	Splits []*Split
	// OnlyLacksRows is set if the recomputed rows are right, and only some are missing.
	OnlyLacksRows bool
}

// Limits has a Limit for each cause.
type Limits []Limit

// Starts returns the latest of the bounds for windows.
func (all Limits) Starts() (b Bound) {
	for _, l := range all {
		b = b.max(l.Starts)
	}
	return b
}

// Times returns the latest of the bounds for event times.
func (all Limits) Times() (b Bound) {
	for _, l := range all {
		b = b.max(l.Times)
	}
	return b
}

// Of returns the limits of the results of some nodes, such as the writers of a store or the sinks
// of a topic. It is empty if all results can be recomputed, as far as is known.
func (r *Reach) Of(nodes ...*graph.Node) Limits { return r.limits(nodes, false) }

// WithoutMargins is like Of, but assumes that the removed records were in order, and have no
// duplicates among the others.
func (r *Reach) WithoutMargins(nodes ...*graph.Node) Limits { return r.limits(nodes, true) }

func (r *Reach) limits(nodes []*graph.Node, skipsMargins bool) (all Limits) {
	for _, c := range r.causes {
		if !c.isFound {
			continue
		}
		limit, first := Limit{Cause: c}, c.lack
		first.skipsMargins = skipsMargins
		r.follow(c.Node, first, func(n *graph.Node, l lack) {
			if !l.keepsLast && slices.Contains(nodes, n) {
				limit.Starts, limit.Times = limit.Starts.max(l.starts), limit.Times.max(l.times)
				if l.split != nil {
					limit.Splits = append(limit.Splits, l.split)
				}
			}
		})
		if c.Kind == Compaction && r.choosesRows(c.Node, nodes) {
			limit.Starts.From, limit.Times.From = engine.Never, engine.Never
			// From a savepoint, a row whose later records are gone would have its saved value.
			limit.OnlyLacksRows = r.job.Start == nil && r.HistoryNeeded(c.Node, nodes...) == graph.LastChosen
		}
		if limit.Times.From > 0 {
			all = append(all, limit)
		}
	}
	return all
}

// lack says which records may be missing or wrong at one point of the topology.
//
// For example, the first retained record has the time 11:29, and Deduplicate has a horizon of 20
// minutes. That record was not late, so the removed ones are from before 11:50. Their duplicates
// pass until 12:10. So the hours of 11:00 and 12:00 are partial, and a day of their final results.
type lack struct {
	starts, times Bound
	split         *Split // may be nil
	// atMost, unless it is 0, says that disorder is not allowed for yet, and can move the bounds up
	// to this time.
	atMost int64
	// isInWindows is set while the records belong to the windows of an operator upstream.
	isInWindows bool
	// keepsLast is set while no result is wrong, because the last record of each key is right.
	keepsLast bool
	// skipsMargins is set if neither disorder nor duplicates move the bounds.
	skipsMargins bool
}

func lackBefore(b Bound) lack { return lack{starts: b, times: b} }

// doubted is the lack of a cause that may concern any time.
var doubted = lackBefore(Bound{From: engine.Never})

// follow visits the nodes that a lack reaches, with the lack in their results. It visits a node
// again if another path gives it another lack.
func (r *Reach) follow(from *graph.Node, first lack, visit func(*graph.Node, lack)) {
	type arrival struct {
		*graph.Node
		lack
	}
	isSeen, isOnPath := make(map[arrival]bool), make(map[*graph.Node]bool)
	var enter func(*graph.Node, lack)
	enter = func(n *graph.Node, l lack) {
		if isOnPath[n] || isSeen[arrival{n, l}] { // the writers of a store form a cycle
			return
		}
		isSeen[arrival{n, l}], isOnPath[n] = true, true
		l = r.through(n, l)
		visit(n, l)
		for _, next := range r.After[n] {
			enter(next, l)
		}
		isOnPath[n] = false
	}
	enter(from, first)
}

// through returns the lack in the results of a node, for a lack in its records or rows.
func (r *Reach) through(n *graph.Node, l lack) lack {
	if l.keepsLast && !r.NeedsEachRecord(n) {
		return l
	}
	l.keepsLast = false
	d := r.StoreOf(n)
	onlyDelays := n.Sorts() || n.Holds == graph.UntilEventTime && n.Sends == graph.Updates
	switch hasTimes := d.Layout.Form.Tail() > 0; {
	case n.IsProcessor, n.SetsTime:
		l.starts.From, l.times.From = engine.Never, engine.Never
	case n.LooksUpRows && l.isInWindows: // a record of any time may look a cut window up
		return lackBefore(Bound{l.times.Partial, engine.Never})
	case d.Name == "", onlyDelays:
		endsWindows := n.Sends == graph.Finals || n.Sends == graph.EachUpdate && !n.GroupsRows
		l.isInWindows = n.Regroups || l.isInWindows && !endsWindows
	case d.Layout.IsByID && l.skipsMargins:
	case hasTimes && (d.Layout.IsByID || d.Ends == nil && d.Layout.Form == state.ByWindow):
		// Deduplicate and a join of streams compare a record with earlier ones.
		reach := d.Retention
		if d.Cell > 0 {
			reach = d.Cell
		}
		return lackBefore(r.withDisorder(n, l).moved(func(at int64) int64 { return span.Add(at, reach) }))
	case hasTimes && l.isInWindows: // as in a ranking of windows: it has the same ones
	case hasTimes:
		return r.inWindows(n, r.withDisorder(n, l))
	default:
		// A total is short for good. A table of last values lacks a row only if its key has had no
		// record since.
		isTotal := n.TakesEvents() || l.isInWindows
		if isTotal && l.times.Partial > 0 || l.times.Partial == engine.Never {
			return lackBefore(Bound{engine.Never, engine.Never})
		}
		return doubted
	}
	return l
}

// withDisorder returns the times that removed records can have had at the first node that goes by
// event time. The first retained record was not late there, which bounds the times before it.
func (r *Reach) withDisorder(n *graph.Node, l lack) Bound {
	if l.skipsMargins {
		return l.times
	}
	return l.times.moved(func(before int64) int64 { return max(before, min(r.closingOf(n, before-1), l.atMost)) })
}

// inWindows returns the lack in the windows of a node, for a lack in the records of some times.
func (r *Reach) inWindows(n *graph.Node, records Bound) lack {
	l, d, grace := lack{starts: records, isInWindows: true}, r.StoreOf(n), r.graceOf(n)
	if d.Layout.Form != state.BySession {
		l.times = records.moved(func(before int64) int64 { return max(before, r.closingOf(n, before-1)-grace) })
		return l
	}
	// The rest of a session begins within the gap, which Grace includes. Only a run shows its end.
	l.starts = records.moved(func(before int64) int64 { return span.Add(before, grace) })
	l.times = Bound{l.starts.Partial, engine.Never}
	if cut := r.sessions[d]; cut != nil && l.starts.From <= cut.startsBefore {
		l.times = l.starts.moved(func(before int64) int64 { return max(before, cut.lastEnd+1) })
		l.split = cut.split
	}
	return l
}
