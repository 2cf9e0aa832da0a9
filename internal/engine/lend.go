package engine

import (
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// A source partition at its end takes the newest time of the partitions that it meets. It is never
// later than that, because a backlog may come next. The task's own sources go by its own times.
// Those of other tasks take only committed times: they may have got records since the survey.

// borrowed is a time that sources at their ends take, in ms.
type borrowed struct{ own, remote int64 }

// lend calls give with the watermarks that a survey has for the inputs of a gate.
func (t *Task) lend(g *gate, q *Question, s *progress.Survey, give func(input int, l lent)) {
	isNewGate := q.times[g] == nil // see addInputGates
	if isNewGate || g.followsTopic && !s.HasOffsets {
		return
	}
	newest, idle := t.newestOf(g, g.Lenders(false), q, s)
	limit := t.withinMaxIdle(newest, newest, idle, q)
	nudge := t.lendForNudge(g, q, s)
	if !g.isLimited() && nudge.own < 0 {
		return
	}
	for _, o := range g.origins {
		for _, i := range o.inputs {
			in := t.Sub.Inputs[i]
			switch _, hasEnd := s.End(t.partitionOf(i)); {
			case !hasEnd && t.queues.IsStarted(i):
			case in.HasUpstream():
				m := s.Watermark(in.Node, limit.remote)
				l := lent{limit: m.At, nudge: -1, by: m.By}
				if nudge.remote > limit.remote {
					l.nudge = s.Watermark(in.Node, nudge.remote).At
				}
				give(i, l)
			case g.goal >= 0:
				give(i, lent{limit: limit.own, nudge: nudge.own})
			case t.queues.CountsAsRead(i, q.at):
				give(i, lent{limit: min(limit.own, q.most[i]), nudge: min(nudge.own, q.most[i])})
			}
		}
	}
}

// lendForNudge returns the time that sources take for a nudge; -1 if the clock gets none.
func (t *Task) lendForNudge(g *gate, q *Question, s *progress.Survey) borrowed {
	none := borrowed{-1, -1}
	switch {
	case g.time == nil:
		return none
	case g.goal > g.time.Now():
		return borrowed{Never, Never}
	case t.firstNudgeable(g) == Never:
		return none
	case !s.HasOffsets && g.HasRemoteLenders(true):
		return none
	}
	f := nudgeFacts{now: q.at, clock: g.time.Now(), due: t.firstNudgeable(g), ceiling: t.ceilingOf(g, s),
		read: t.newest, followsRegroup: g.followsRegroup,
		closeIdle: t.env.CloseIdle, standsFor: t.standsFor(), isPaused: t.halt.Rests}
	f.sources, f.idle = t.newestOf(g, t.lendersOfNudge(g, q.at), q, s)
	f.past = t.pastOf(g, f.sources.own)
	f.lag = t.updateLag(g, s, min(f.sources.own, f.past))
	at, mustCommit := g.decide(f)
	t.hasUncommitted = t.hasUncommitted || mustCommit
	return t.withinMaxIdle(at, f.sources, f.idle, q)
}

// withinMaxIdle keeps a lent time behind the records that may be on their way. newest and idle are
// from newestOf.
func (t *Task) withinMaxIdle(lent, newest borrowed, idle int64, q *Question) borrowed {
	limited := func(at, newest int64) int64 {
		reached := max(at, span.Add(newest, max(idle, 0)))
		return min(at, max(t.queues.MostLent(q.at, reached), -1))
	}
	return borrowed{limited(lent.own, newest.own), limited(lent.remote, newest.remote)}
}

// lendersOfNudge returns those whose time a source takes for a nudge. Rows must not lead a stream.
// So a table whose expiry waits for the stream counts only if results wait for its deletes, or once
// the clock has stood still for so long that the table would grow without end.
func (t *Task) lendersOfNudge(g *gate, now int64) []progress.Lender {
	return slices.DeleteFunc(slices.Clone(g.Lenders(true)), func(l progress.Lender) bool {
		return l.IsOnlyForExpiry(t.mayHaveTimers) && (now-g.movedAt < progress.LeastKept ||
			!t.env.Plan.Outgrows(l.For, g.time.Now(), t.newestKnown(g, []progress.Lender{l})))
	})
}

// ceilingOf returns the latest time of the processors before a clock that give records earlier
// times than they had; Never if there is none. The time of the sources says nothing about their
// next records.
func (t *Task) ceilingOf(g *gate, s *progress.Survey) int64 {
	ceiling := int64(Never)
	for _, l := range g.Lenders(false) {
		at := s.SetBack(l.Node)
		if c := t.processors[l.Node]; c != nil {
			at = max(at, *c.setBack)
		}
		if at >= 0 {
			ceiling = min(ceiling, at)
		}
	}
	return ceiling
}

// newestOf returns the newest time of some lenders, and for how many ms all have been idle; -1 if
// one is not at its end.
func (t *Task) newestOf(g *gate, lenders []progress.Lender, q *Question, s *progress.Survey) (at borrowed, idle int64) {
	var inputs []int
	at.own, inputs = t.ownNewest(lenders, func(i int) int64 { return q.times[g][i] },
		func(n *graph.Node) int64 { return q.sent[n] })
	at.remote, idle = -1, Never
	for _, i := range inputs {
		if _, hasEnd := s.End(t.partitionOf(i)); !hasEnd && t.queues.IsStarted(i) {
			idle = -1
		}
		idle = min(idle, t.queues.IdleFor(i, q.at))
	}
	for _, l := range lenders {
		newest, quiet := s.Newest(l, t.Partition)
		if at.remote = max(at.remote, newest); quiet < 0 {
			idle = -1
		} else if l.IsRemote && quiet < time.Duration(Never) {
			idle = min(idle, quiet.Milliseconds())
		}
	}
	if at.own = max(at.own, at.remote); idle == Never { // there is no source
		idle = -1
	}
	return at, idle
}

// newestKnown returns the newest time of some lenders, by this task and the last survey.
func (t *Task) newestKnown(g *gate, lenders []progress.Lender) int64 {
	at, _ := t.ownNewest(lenders, func(i int) int64 { return t.presentTime(g, i) }, t.sentBy)
	for i := 0; t.surveys.last != nil && i < len(lenders); i++ {
		newest, _ := t.surveys.last.Newest(lenders[i], t.Partition)
		at = max(at, newest)
	}
	return at
}

// ownNewest returns the newest time of the lenders in this task, and their inputs.
func (t *Task) ownNewest(lenders []progress.Lender, ofInput func(int) int64, sent func(*graph.Node) int64) (at int64,
	inputs []int) {
	at = -1
	for _, l := range lenders {
		if t.processors[l.Node] != nil {
			at = max(at, sent(l.Node))
		}
		for i, in := range t.Sub.Inputs {
			if in.Node == l.Node {
				at, inputs = max(at, ofInput(i)), append(inputs, i)
			}
		}
	}
	return at, inputs
}

func (t *Task) sentBy(n *graph.Node) int64 { return *t.processors[n].sent }
