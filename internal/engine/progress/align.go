package progress

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/state/span"
)

// alignment is what a Plan knows of whole sub-topologies. Sources wait for the slowest one, so that
// the state behind a watermark stays small. They go by source times and never by holds, so the
// slowest source does not wait.
type alignment struct {
	// writers has, for each sub-topology, the topics with watermarks that it reads.
	writers map[*graph.Sub][]link
	// after has, for each sub-topology, itself and all sub-topologies downstream of it.
	after map[*graph.Sub]map[*graph.Sub]bool
	// reaches is the same by pairs of ids.
	reaches map[[2]int]bool
	// timed has the sub-topologies whose state grows while their watermark stands still.
	timed map[*graph.Sub]bool
	// span is by how many ms a source may be ahead of the slowest: the longest retention of a store,
	// or else the longest TTL.
	span                       int64
	watermarked, limited, wait map[int]bool // by id: HasWatermark, HasLimits and Waits
}

// link is a topic that one sub-topology writes and another reads.
type link struct {
	from   *graph.Sub
	output *graph.Output
	input  *graph.Input
}

func (p *Plan) align(g *graph.Graph) {
	p.alignment = alignment{writers: map[*graph.Sub][]link{}, after: map[*graph.Sub]map[*graph.Sub]bool{},
		timed: map[*graph.Sub]bool{}, watermarked: map[int]bool{}, limited: map[int]bool{}, wait: map[int]bool{}}
	p.reaches = make(map[[2]int]bool)
	var ttl int64
	for _, s := range g.Subs {
		for _, in := range s.Inputs {
			for _, sink := range p.flow.Before[in.Node] {
				p.writers[s] = append(p.writers[s], link{p.flow.Sub[sink], p.flow.Output[sink], in})
			}
		}
		for _, d := range s.Stores {
			p.span, ttl = max(p.span, d.Retention), max(ttl, d.TTL)
		}
		p.timed[s], p.after[s] = slices.ContainsFunc(s.Inputs, s.GoesByTime) || readsSorted(s), make(map[*graph.Sub]bool)
	}
	p.span = cmp.Or(p.span, ttl)
	for _, to := range g.Subs {
		for _, from := range p.upstream(to, func(link) bool { return true }) {
			p.after[from][to] = true
			p.reaches[[2]int{from.ID, to.ID}] = true
		}
	}
	rereads := graph.NewFlow(graph.Parents|graph.Repartitions|graph.Rereads, g.Subs...)
	for _, s := range g.Subs {
		p.watermarked[s.ID] = p.findWatermark(s, rereads)
		p.limited[s.ID] = p.findLimits(s)
	}
	for _, s := range g.Subs {
		for to := range p.after[s] {
			// The slowest task may wait for rows, so their task must not wait for it.
			p.wait[s.ID] = p.wait[s.ID] || p.races && to != s && p.timed[to] && p.watermarked[to.ID] && !p.isAwaited(s)
		}
	}
}

// upstream returns s and the sub-topologies before it, along the links that counts accepts.
func (p *Plan) upstream(s *graph.Sub, counts func(link) bool) []*graph.Sub {
	return graph.Walk(func(to *graph.Sub) (from []*graph.Sub) {
		for _, l := range p.writers[to] {
			if counts(l) {
				from = append(from, l.from)
			}
		}
		return from
	}, s)
}

// HasWatermark reports whether the clocks of a sub-topology follow a watermark, because here or
// upstream, the records of several tasks meet, or a stream waits for rows, or results of windows
// are aggregated again. Users' topics do not count in a cycle of sub-topologies. Other
// sub-topologies may have limits for their own operators: see HasLimits.
//
// The rule also decides how the watermark is read from a stored offset, so it must not change.
func (p *Plan) HasWatermark(s *graph.Sub) bool { return p.watermarked[s.ID] }

// findWatermark is HasWatermark, before it is known.
func (p *Plan) findWatermark(s *graph.Sub, rereads *graph.Flow) bool {
	counts := func(l link) bool { return l.input.Repartition || !isInCycle(rereads, l.input) }
	return slices.ContainsFunc(p.upstream(s, counts), func(x *graph.Sub) bool {
		var from []*graph.Sub
		n := int32(0)
		for _, l := range p.writers[x] {
			if slices.ContainsFunc(l.output.Node.Upstream(), func(n *graph.Node) bool { return n.Regroups }) && counts(l) {
				return true
			}
			if p.races && counts(l) && !slices.Contains(from, l.from) {
				from, n = append(from, l.from), n+p.tasks(l.from)
			}
		}
		return n > 1 || p.races && slices.ContainsFunc(x.Inputs, func(in *graph.Input) bool { return in.AwaitsRows })
	})
}

// isInCycle reports whether the records of an input reach any sub-topology that writes its topic.
func isInCycle(f *graph.Flow, in *graph.Input) bool {
	return slices.ContainsFunc(f.Downstream(nil, in.Node), func(n *graph.Node) bool {
		return slices.ContainsFunc(f.Before[in.Node], func(sink *graph.Node) bool { return f.Sub[sink] == f.Sub[n] })
	})
}

// Waits reports whether the records of a sub-topology meet those of other tasks in state that is
// kept by event time. Its tasks then wait for the slowest one: see Survey.Turn.
func (p *Plan) Waits(s *graph.Sub) bool { return p.wait[s.ID] }

// IsUpstream reports whether the records of a sub-topology reach another one. It takes their ids.
func (p *Plan) IsUpstream(from, to int) bool { return from != to && p.reaches[[2]int{from, to}] }

// isAwaited reports whether a stream waits for the rows that a sub-topology repartitions.
func (p *Plan) isAwaited(s *graph.Sub) bool {
	for to := range p.after[s] {
		if slices.ContainsFunc(p.writers[to], func(l link) bool { return l.from == s && l.input.AwaitedOrigins != nil }) {
			return true
		}
	}
	return false
}

// maxStill is how long others wait for a partition whose event time does not move.
const maxStill = time.Minute

// Turn is the event time up to which a task may read users' topics, in ms, and the partition that
// sets it. It is the largest time if there is nobody to wait for.
type Turn struct {
	Until   int64
	Slowest TopicPartition
}

// Turn returns how far a task may read: see input.Queues.SetAheadLimit. The tasks wait for the
// slowest task whose records meet theirs. The slowest task waits only for the next one. With a
// retention of an hour:
//
//	orders/0  read up to  9:05    may go on to 12:30, an hour after orders/2
//	orders/1  read up to 12:40    may go on to 10:05, an hour after orders/0
//	orders/2  read up to 11:30    may go on to 10:05
//	orders/3  read to its end     nobody waits for it
func (s *Survey) Turn(sub *graph.Sub, partition int32) Turn {
	if all := s.turns[sub.ID]; int(partition) < len(all) {
		return all[partition]
	}
	return Turn{Until: math.MaxInt64}
}

func (p *Plan) turns(survey *Survey) map[int][]Turn {
	all := make(map[int][]Turn)
	for _, s := range p.graph.Subs {
		if p.Waits(s) {
			all[s.ID] = p.turnsOf(s, survey)
		}
	}
	return all
}

func (p *Plan) turnsOf(s *graph.Sub, survey *Survey) (turns []Turn) {
	var left []reader
	for with, after := range p.after {
		if !p.meet(s, with, after) {
			continue
		}
		tasks := readersOf(with, survey)
		if with == s {
			turns = slices.Repeat([]Turn{{Until: math.MaxInt64}}, len(tasks))
		}
		if readsSorted(with) {
			continue // it waits for the frontier, and so for the tasks that would wait for it
		}
		left = append(left, slices.DeleteFunc(tasks, func(x reader) bool { return x.Topic == "" })...)
	}
	slices.SortFunc(left, func(a, b reader) int {
		return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.sub.ID, b.sub.ID), cmp.Compare(a.Partition, b.Partition))
	})
	// A task that waits for a slower one does not move either. So only tasks before the first one that
	// moves are stuck. The others go on without them.
	first := slices.IndexFunc(left, func(x reader) bool { return x.still < maxStill })
	for i := 0; first >= 0 && i < len(turns); i++ {
		slowest := first
		if left[first].sub == s && int(left[first].Partition) == i {
			slowest++
		}
		if slowest < len(left) {
			turns[i] = Turn{span.Add(left[slowest].time, p.span), left[slowest].TopicPartition}
		}
	}
	return turns
}

// meet reports whether records of two sub-topologies meet in a third one that goes by event time.
// after has all that are downstream of with.
func (p *Plan) meet(s, with *graph.Sub, after map[*graph.Sub]bool) bool {
	for to := range after {
		if to != with && to != s && p.after[s][to] && p.timed[to] {
			return true
		}
	}
	return false
}

// reader says how far a task has read users' topics.
type reader struct {
	sub            *graph.Sub
	TopicPartition               // one with records left; no topic if there is none
	time           int64         // largest event time that was processed, ms; -1 if there is none
	still          time.Duration // time since the task last read a later record
}

// readersOf returns the tasks of a sub-topology. A task takes the records of its inputs in the
// order of their times. So if the next record of one input is a day later, the task is as far as
// its other inputs.
func readersOf(s *graph.Sub, survey *Survey) (tasks []reader) {
	for _, in := range s.Inputs {
		for _, x := range survey.byInput[in.Node] {
			for int(x.Partition) >= len(tasks) {
				tasks = append(tasks, reader{sub: s, time: -1, still: math.MaxInt64})
			}
			if in.Load != graph.LoadsNothing {
				continue // its time says nothing of how far the task has come
			}
			t := &tasks[x.Partition]
			if t.time = max(t.time, x.time+x.untrusted); !in.HasUpstream() && !x.isRead {
				t.still, t.TopicPartition = min(t.still, x.still), x.TopicPartition
			}
		}
	}
	return tasks
}
