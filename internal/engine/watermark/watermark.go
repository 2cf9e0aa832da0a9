// Package watermark computes the watermark of tasks that read repartition topics: the earliest
// event time that may still reach them.
//
// Each commit stores the event times of a task's inputs in the metadata of their offsets. The
// records that the task has sent are committed in the same transaction. So the committed offsets of
// all sub-topologies before a repartition topic show how far each source partition was processed:
//
//	orders/0  committed up to 12:40
//	orders/1  committed up to  9:05    this is the watermark behind the repartition topic
//	orders/2  read to its end          does not count: no record of it is on its way
//
// When the offsets are requested, the repartition topic has a certain end. The watermark holds for
// a task once the task has read the topic up to this end.
//
// A user's topic that the topology writes and reads can count as a repartition topic here: see
// graph.Graph.LinkTopics.
//
// This package decides which tasks have a watermark (Plan.Needed), and which sources wait for a
// slower one (Plan.Limits). An operator that sends earlier times than it has received says so in
// graph.Node.Earliest. No task waits for a clock that depends on its own.
//
// Package worker asks the brokers. Package engine moves the clocks (watermark.go), and has the
// rules for Regroup (regroup.go) and for times of the future (future.go).
package watermark

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// Partition says how far an input partition was processed, according to its committed offset.
type Partition struct {
	Time  int64 // largest event time that was processed, ms; -1 if there is none
	Clock int64 // stream time of the task, ms
	Sent  int64 // largest event time that the task has sent or processed, ms
	// Untrusted is by how many ms records of the future have moved Time: see meta.Meta.Trusted.
	Untrusted int64
	// Read is set if all records of the partition were processed and no more are expected soon.
	// Behind an internal topic, a task may hold results back until its next record comes. So an
	// internal partition counts as read only after its task has had nothing to do for MaxIdle.
	Read  bool
	Still time.Duration // time since Time last moved
	// HeldBack is set if the task reads an internal partition, and Clock has not come to Time yet. The
	// task then waits for a slow source.
	HeldBack bool
	// IsUnfinished is set if the task has not yet sent all that became due after the event time From.
	IsUnfinished bool
	From         int64
	// Owes is set if calls are under way for records processed after the event time OwedFrom.
	Owes     bool
	OwedFrom int64
	Clocks   map[string]int64 // of the metadata, for graph.Node.DueClock
}

// PartitionOf returns what the metadata of a committed offset says. wall and maxAhead are as for
// meta.Meta.Trusted.
func PartitionOf(m *meta.Meta, wall, maxAhead int64) Partition {
	trusted, sent := m.Trusted(wall, maxAhead)
	p := Partition{Time: m.PartitionTime, Untrusted: m.PartitionTime - trusted, Clock: m.StreamTime(), Sent: sent}
	p.From, p.IsUnfinished = m.Unfinished()
	p.OwedFrom, p.Owes = m.Owed()
	p.Clocks = m.Clocks
	return p
}

// Look returns the partitions of an input.
type Look func(in *graph.Input) []Partition

// Holder is the partition that holds a watermark back.
type Holder struct {
	Input     *graph.Input // nil if nothing holds the watermark back
	Partition int
}

// Plan knows which sub-topologies are connected by repartition topics.
type Plan struct {
	// writers has, for each sub-topology, the repartition topics that it reads, with their writers.
	writers map[*graph.Sub][]link
	// after has, for each sub-topology, itself and all sub-topologies downstream of it.
	after map[*graph.Sub]map[*graph.Sub]bool
	// timed has the sub-topologies whose state grows while their watermark stands still.
	timed map[*graph.Sub]bool
	// span is by how many ms a source may be ahead of the slowest: the longest retention of a store,
	// or else the longest TTL.
	span int64
}

// link is a repartition topic that one sub-topology writes and another reads.
type link struct {
	from   *graph.Sub
	output int // index into from.Outputs
	input  *graph.Input
	due    string // see graph.Node.DueClock
}

// carries reports whether records of an input of l.from can reach the topic.
func (l link) carries(in *graph.Input) bool {
	return in.Outputs == nil || slices.Contains(in.Outputs, l.output)
}

// New returns the plan of a graph.
func New(g *graph.Graph) *Plan {
	p := &Plan{writers: make(map[*graph.Sub][]link), after: make(map[*graph.Sub]map[*graph.Sub]bool),
		timed: make(map[*graph.Sub]bool)}
	for _, to := range g.Subs {
		for _, in := range to.Inputs {
			for _, from := range g.Subs {
				for i, out := range from.Outputs {
					if out.Feeds(in) {
						p.writers[to] = append(p.writers[to], link{from, i, in, out.Node.DueClock()})
					}
				}
			}
		}
	}
	var ttl int64
	for _, s := range g.Subs {
		for _, d := range s.Stores {
			p.span, ttl = max(p.span, d.Retention), max(ttl, d.TTL)
		}
		p.timed[s] = slices.ContainsFunc(s.Inputs, s.GoesByTime)
		p.after[s] = make(map[*graph.Sub]bool)
	}
	for _, to := range g.Subs {
		for _, from := range p.upstream(to, nil) {
			p.after[from][to] = true
		}
	}
	p.span = cmp.Or(p.span, ttl)
	return p
}

// upstream returns s and the sub-topologies before it, without going through the links that skips
// returns true for. skips may be nil.
func (p *Plan) upstream(s *graph.Sub, skips func(link) bool) []*graph.Sub {
	return graph.Walk(func(to *graph.Sub) (from []*graph.Sub) {
		for _, l := range p.writers[to] {
			if skips == nil || !skips(l) {
				from = append(from, l.from)
			}
		}
		return from
	}, s)
}

// Needed reports whether a sub-topology needs a watermark: its repartition topics, or others
// upstream, bring together the records of several tasks, or a stream waits for rows, or results of
// windows are aggregated again. tasks returns the number of tasks of a sub-topology.
//
// A single writer whose records meet another input would need one too. But 598abfd has none there.
// If it took over such a task, it would expire the windows that were held back, unsent.
func (p *Plan) Needed(s *graph.Sub, tasks func(*graph.Sub) int32) bool {
	return slices.ContainsFunc(p.upstream(s, nil), func(x *graph.Sub) bool { return p.needsOwn(x, tasks) })
}

// needsOwn is Needed without the sub-topologies upstream.
func (p *Plan) needsOwn(s *graph.Sub, tasks func(*graph.Sub) int32) bool {
	var from []*graph.Sub
	n := int32(0)
	for _, l := range p.writers[s] {
		if l.due != "" {
			return true
		}
		if !slices.Contains(from, l.from) {
			from = append(from, l.from)
			n += tasks(l.from)
		}
	}
	return n > 1 || slices.ContainsFunc(s.Inputs, func(in *graph.Input) bool { return in.AwaitsRows })
}

// Meets reports whether the records that a sub-topology writes meet those of other tasks in a
// repartition topic. tasks is as for Needed.
func (p *Plan) Meets(s *graph.Sub, tasks func(*graph.Sub) int32) bool {
	for to := range p.after[s] {
		if to != s && p.Needed(to, tasks) {
			return true
		}
	}
	return false
}

// Waits is Meets for records that go on to state that is kept by event time. The tasks of the
// sub-topology then wait for the slowest one: see Limits.
func (p *Plan) Waits(s *graph.Sub, tasks func(*graph.Sub) int32) bool {
	if p.isAwaited(s) {
		return false // the slowest task may wait for these rows
	}
	for to := range p.after[s] {
		if to != s && p.timed[to] && p.Needed(to, tasks) {
			return true
		}
	}
	return false
}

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

// Limits returns the event time up to which each task of a sub-topology may read users' topics, in
// ms, by partition: see engine.Task.SetAheadLimit. The tasks wait for the slowest task whose
// records meet theirs. The slowest task waits only for the next one. With a retention of an hour:
//
//	orders/0  read up to  9:05    may go on to 12:30, an hour after orders/2
//	orders/1  read up to 12:40    may go on to 10:05, an hour after orders/0
//	orders/2  read up to 11:30    may go on to 10:05
//	orders/3  read to its end     nobody waits for it
//
// The limit is the largest time if there is nobody to wait for.
func (p *Plan) Limits(s *graph.Sub, look Look) (limits []int64) {
	limits, _ = p.Slowest(s, look)
	return limits
}

// Slowest returns Limits, and for each limit the partition that sets it.
func (p *Plan) Slowest(s *graph.Sub, look Look) (limits []int64, by []Holder) {
	var left []source
	for with, after := range p.after {
		if !p.meet(s, with, after) {
			continue
		}
		tasks := sources(with, look)
		if with == s {
			limits, by = slices.Repeat([]int64{math.MaxInt64}, len(tasks)), make([]Holder, len(tasks))
		}
		left = append(left, slices.DeleteFunc(tasks, func(x source) bool { return x.Input == nil })...)
	}
	slices.SortFunc(left, func(a, b source) int {
		return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.sub.ID, b.sub.ID), cmp.Compare(a.Partition, b.Partition))
	})
	// A task that waits for a slower one does not move either. So only tasks before the first one that
	// moves are stuck. The others go on without them.
	first := slices.IndexFunc(left, func(x source) bool { return x.still < maxStill })
	if first < 0 {
		return limits, by
	}
	slowest := left[first]
	for i := range limits {
		if slowest.sub != s || slowest.Partition != i {
			limits[i], by[i] = p.plusSpan(slowest.time), slowest.Holder
		} else if first+1 < len(left) {
			limits[i], by[i] = p.plusSpan(left[first+1].time), left[first+1].Holder
		}
	}
	return limits, by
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

func (p *Plan) plusSpan(at int64) int64 {
	if at > math.MaxInt64-p.span {
		return math.MaxInt64
	}
	return at + p.span
}

// source says how far a task has read users' topics.
type source struct {
	sub    *graph.Sub
	Holder               // the partition, and an input with records left; no input if there is none
	time   int64         // largest event time that was processed, ms; -1 if there is none
	still  time.Duration // time since the task last read a later record
}

// sources returns the tasks of a sub-topology. A task takes the records of its inputs in the order
// of their times. So if the next record of one input is a day later, the task is as far as its
// other inputs.
func sources(s *graph.Sub, look Look) (tasks []source) {
	for _, in := range s.Inputs {
		for i, x := range look(in) {
			if i == len(tasks) {
				tasks = append(tasks, source{sub: s, Holder: Holder{Partition: i}, time: -1, still: math.MaxInt64})
			}
			t := &tasks[i]
			if t.time = max(t.time, x.Time); !in.HasUpstream() && !x.Read {
				t.still, t.Input = min(t.still, x.Still), in
			}
		}
	}
	return tasks
}

// Watermark returns the watermark of a sub-topology, in ms, and the partition that holds it back.
// If no record is on its way to the sub-topology, the watermark is the largest event time that was
// sent. Only the records that a task has received then limit its stream time.
func (p *Plan) Watermark(s *graph.Sub, look Look) (at int64, by Holder) {
	f := finder{plan: p, look: look, of: s, sent: -1}
	if at, by = f.find(s); at != math.MaxInt64 {
		return at, by
	}
	for _, in := range s.Inputs {
		if in.Linked { // other producers may write the topic too
			for _, x := range look(in) {
				f.sent = max(f.sent, x.Time)
			}
		}
	}
	return f.sent, Holder{}
}

type finder struct {
	plan *Plan
	look Look
	of   *graph.Sub
	path []*graph.Sub
	via  *graph.Input // the input of the sub-topology at which the path begins
	sent int64        // largest event time that was sent
}

// find returns the watermark of a sub-topology; the largest time if no record is on its way to it.
func (f *finder) find(s *graph.Sub) (at int64, by Holder) {
	at = math.MaxInt64
	if slices.Contains(f.path, s) {
		return at, by // a cycle of topics: a sub-topology does not wait for itself
	}
	f.path = append(f.path, s)
	defer func() { f.path = f.path[:len(f.path)-1] }()
	for _, l := range f.plan.writers[s] {
		if s == f.of {
			f.via = l.input
		}
		low, holder := f.lowest(l)
		if low == math.MaxInt64 {
			continue
		}
		if low = l.earliest(low); low < at {
			at, by = low, holder
		}
	}
	return at, by
}

// lowest returns the earliest event time up to which the inputs before a repartition topic were
// processed.
func (f *finder) lowest(l link) (at int64, by Holder) {
	at = math.MaxInt64
	take := func(when int64, holder Holder) {
		if when < at {
			at, by = when, holder
		}
	}
	// In a cycle, the records of f.of come back to it through l.from. If each of the two waited for
	// the other's clock, both clocks would stand still. One of them may wait, if it has a reason.
	isCycle := f.plan.after[f.of][l.from]
	mayWait := !isCycle || f.of.GoesByTime(f.via) && !f.plan.follows(l.from, f.of)
	internal := false
	for _, in := range l.from.Inputs {
		if !l.carries(in) {
			continue
		}
		internal = internal || in.HasUpstream()
		for i, x := range f.look(in) {
			f.sent = max(f.sent, x.Sent)
			if due, ok := x.Clocks[l.due]; ok {
				take(due, Holder{in, i}) // the task has open windows, whether or not it has records left
			}
			if !in.HasUpstream() && !isCycle && x.Clock < x.Time && l.earliest(x.Time) < x.Time {
				take(x.Clock, Holder{in, i}) // the task's own watermark holds results of this input back
			}
			if x.Owes && (mayWait || !in.HasUpstream()) {
				take(x.OwedFrom, Holder{in, i})
			}
			switch {
			case in.HasUpstream() && !mayWait:
			case x.IsUnfinished:
				take(min(x.From, x.Time), Holder{in, i})
			case in.HasUpstream() && (!x.Read || x.Clock < x.Time):
				// The task may hold results back, and send them without a new record.
				take(x.Clock, Holder{in, i})
			case !in.HasUpstream() && !x.Read:
				take(x.Time-x.Untrusted, Holder{in, i})
			}
		}
	}
	if internal {
		take(f.find(l.from))
	}
	return at, by
}

// follows reports whether the clock of s may depend on that of another sub-topology.
func (p *Plan) follows(s, other *graph.Sub) bool {
	return slices.Contains(p.upstream(s, func(l link) bool {
		return !slices.ContainsFunc(l.from.Inputs, func(in *graph.Input) bool { return in.HasUpstream() && l.carries(in) })
	}), other)
}

// earliest returns the earliest event time that the topic may still get once l.from has reached at.
func (l link) earliest(at int64) int64 {
	return earliest(l.from.Outputs[l.output].Node, at, make(map[*graph.Node]int64))
}

// earliest returns the earliest event time that a node may still send once the inputs of its
// sub-topology have reached the time at. known has the results for other nodes.
func earliest(n *graph.Node, at int64, known map[*graph.Node]int64) int64 {
	if at, ok := known[n]; ok {
		return at
	}
	low := at
	if n != nil {
		for _, parent := range n.Parents {
			low = min(low, earliest(parent, at, known))
		}
		if n.Earliest != nil {
			low = n.Earliest(low)
		}
	}
	known[n] = low
	return low
}
