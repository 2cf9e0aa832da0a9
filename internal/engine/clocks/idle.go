package clocks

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

// idleWatermark is the time that idle sources take, in ms: own for those of this task, and remote
// for those of other tasks.
type idleWatermark struct{ own, remote int64 }

// isCoveredBy reports whether a survey says anything about the gate.
func (g *gate) isCoveredBy(s *progress.Survey) bool { return !g.followsTopic || s.HasOffsets }

// deriveWatermarks adds the watermarks that a survey has for the inputs of a gate to next, which
// goes by input. nudge is the time that sources take for a nudge.
func (lim *limits) deriveWatermarks(g *gate, q *Question, s *progress.Survey, nudge idleWatermark,
	next []pendingWatermarks) {
	give := func(i int, l inputWatermark) {
		if next[i].watermarks == nil {
			next[i].watermarks = slices.Repeat([]inputWatermark{{limit: -1, nudge: -1}}, len(lim.gates))
		}
		next[i].watermarks[g.index] = l
	}
	newest, idle := lim.newestOf(g, g.Lenders(false), q, s)
	limit := lim.withinMaxIdle(newest, newest, idle, q)
	g.followsWall = false
	if !g.HasLimit && nudge.own < 0 {
		return
	}
	for _, o := range g.origins {
		for _, i := range o.inputs {
			in := lim.sub.Inputs[i]
			switch _, hasEnd := s.End(lim.partitionOf(i)); {
			case !hasEnd && lim.queues.IsStarted(i):
				// Without an end, the task cannot tell when it has read all older records.
			case in.HasUpstream():
				m := s.Watermark(in.Node, limit.remote)
				l := inputWatermark{limit: m.At, nudge: -1, by: m.By}
				if limit.remote < newest.remote && m.At < s.Watermark(in.Node, newest.remote).At {
					g.followsWall = true
				}
				if nudge.remote > limit.remote {
					l.nudge = s.Watermark(in.Node, nudge.remote).At
				}
				give(i, l)
			case g.goal >= 0:
				// A goal repeats another run, so it waits neither for MaxIdle nor for a producer.
				give(i, inputWatermark{limit: limit.own, nudge: nudge.own})
			case lim.queues.CountsAsRead(i, q.at):
				// Without mostAtEnd, a busy partition would take the time of faster ones whenever
				// the task has caught up, and its next records would be late. See
				// TestBusyPartitionKeepsTheDelayOfItsProducer.
				give(i, inputWatermark{limit: min(limit.own, q.mostAtEnd[i]), nudge: min(nudge.own, q.mostAtEnd[i])})
			}
		}
	}
}

// withinMaxIdle keeps the time of idle sources behind the records that may be on their way. newest
// and idle are from newestOf.
func (lim *limits) withinMaxIdle(wanted, newest idleWatermark, idle int64, q *Question) idleWatermark {
	limited := func(at, newest int64) int64 {
		reached := max(at, span.Add(newest, max(idle, 0)))
		return min(at, max(lim.queues.MostLent(q.at, reached), -1))
	}
	return idleWatermark{limited(wanted.own, newest.own), limited(wanted.remote, newest.remote)}
}

// newestOf returns the newest time of some lenders, and for how many ms all have been idle; -1 if
// one is not at its end.
func (lim *limits) newestOf(g *gate, lenders []progress.Lender, q *Question,
	s *progress.Survey) (at idleWatermark, idle int64) {
	var inputs []int
	at.own, inputs = lim.ownNewest(lenders, func(i int) int64 { return q.times[g][i] },
		func(n *graph.Node) int64 { return q.sent[n] })
	at.remote, idle = -1, Never
	for _, i := range inputs {
		if _, hasEnd := s.End(lim.partitionOf(i)); !hasEnd && lim.queues.IsStarted(i) {
			idle = -1 // it may have unread records, whose windows CloseIdle must not close
		}
		idle = min(idle, lim.queues.IdleFor(i, q.at))
	}
	for _, l := range lenders {
		newest, quiet := s.Newest(l, lim.env.Partition)
		at.remote = max(at.remote, newest)
		if quiet < 0 {
			idle = -1
		} else if l.IsRemote && quiet < time.Duration(Never) {
			idle = min(idle, quiet.Milliseconds())
		}
	}
	at.own = max(at.own, at.remote)
	if idle == Never { // there is no source
		idle = -1
	}
	return at, idle
}

// newestKnown returns the newest time of some lenders, by this task and the last survey.
func (lim *limits) newestKnown(g *gate, lenders []progress.Lender) int64 {
	at, _ := lim.ownNewest(lenders, func(i int) int64 { return lim.presentTime(g, i) }, lim.sentBy)
	for i := 0; lim.surveys.last != nil && i < len(lenders); i++ {
		newest, _ := lim.surveys.last.Newest(lenders[i], lim.env.Partition)
		at = max(at, newest)
	}
	return at
}

// ownNewest returns the newest time of the lenders in this task, and their inputs.
func (lim *limits) ownNewest(lenders []progress.Lender, ofInput func(int) int64,
	sent func(*graph.Node) int64) (at int64, inputs []int) {
	at = -1
	for _, l := range lenders {
		if lim.agenda.processors[l.Node] != nil {
			at = max(at, sent(l.Node))
		}
		for i, in := range lim.sub.Inputs {
			if in.Node == l.Node {
				at, inputs = max(at, ofInput(i)), append(inputs, i)
			}
		}
	}
	return at, inputs
}

func (lim *limits) sentBy(n *graph.Node) int64 { return *lim.agenda.processors[n].sent }
