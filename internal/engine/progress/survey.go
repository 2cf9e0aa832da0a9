package progress

import (
	"fmt"
	"hash/fnv"
	"math"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
)

// TopicPartition is a partition of a topic.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// Partition is what a survey has found for a partition of an input.
type Partition struct {
	TopicPartition
	Input *graph.Input
	Next  int64      // the committed offset; -1 if there is none
	End   int64      // -1 if the leader has not answered
	Meta  *meta.Meta // of the committed offset; nil if there is none
	// Limit is the offset at which a pause ends the input; the largest offset if none does.
	Limit int64

	// These are set by the Surveyor.
	time, untrusted int64         // the trusted time, and how far records of the future are past it
	sent            int64         // see meta.Meta.LatestSent
	advancedAt      int64         // see meta.Marks.Advanced
	most            int64         // the latest time that a source takes at its end: see MostAtEnd
	isRead          bool          // nothing is on its way, and nothing is expected soon
	quiet           time.Duration // for how long it has been at its end; negative if it is not
	idle            time.Duration // like quiet, but old and dropped records do not restart it
	still           time.Duration // since its time last moved
}

// Mark is a watermark, in ms, and what keeps it from being later.
type Mark struct {
	At int64
	By Cause
}

// Cause is what holds a watermark back: a partition that was not read to its end, or something that
// an operator holds. It is zero if the watermark has come as far as the newest record.
type Cause struct {
	// TopicPartition is an input of the task that is behind, or that has the hold. It is zero for a
	// hold in the task that asks.
	TopicPartition
	Holder *graph.Node // in another task, the sink behind the operator; nil if nothing is held
}

func (m *Mark) lower(at int64, by Cause) {
	if at < m.At {
		*m = Mark{at, by}
	}
}

// Survey is what the brokers have said at one moment: first the committed offsets, and then the
// ends. In this order, an offset at an end proves that nothing is left. It does not change.
type Survey struct {
	// HasOffsets is false if only some ends were asked for.
	HasOffsets bool

	plan       *Plan
	partitions map[TopicPartition]*Partition
	byInput    map[*graph.Node][]*Partition // with the matches of a pattern
	inputs     map[*graph.Node]*surveyed
	holds      map[*Sink]Mark
	hasFormer  map[*Sink]bool // some task has committed no hold for it
	sent       map[*graph.Node]int64
	newestSent map[*graph.Node]newestSent // by sink
	setBack    map[*graph.Node]int64
	turns      map[int][]Turn          // by id of the sub-topology
	places     map[*graph.Node]*places // only with ordering
	digest     func() uint64
}

// surveyed sums up the partitions of a source.
type surveyed struct {
	unread, unpaused Mark  // the least time of those with unread records; of those that no pause ends
	read             int64 // the least time of the others; Never if there is none
	former           Mark  // the least time that a task without holds has left to send
	most             int64 // the least of those without unread records
	newest           int64
	idle             time.Duration // the least
	hasTimers        bool
}

// Any reports whether a condition holds for a partition of the survey.
func (s *Survey) Any(holds func(*Partition) bool) bool {
	for _, p := range s.partitions {
		if holds(p) {
			return true
		}
	}
	return false
}

// EndsOnly returns a survey without committed offsets.
func EndsOnly(ends map[TopicPartition]int64) *Survey {
	s := &Survey{partitions: make(map[TopicPartition]*Partition, len(ends))}
	for at, end := range ends {
		s.partitions[at] = &Partition{TopicPartition: at, End: end, Limit: math.MaxInt64, time: -1}
	}
	return s
}

// OffsetsOnly returns a survey that is good only for a Barrier. It needs no plan, and keeps the
// slice.
func OffsetsOnly(all []Partition) *Survey {
	s := &Survey{HasOffsets: true, byInput: make(map[*graph.Node][]*Partition)}
	for i, p := range all {
		s.byInput[p.Input.Node] = append(s.byInput[p.Input.Node], &all[i])
	}
	return s
}

func (p *Plan) newSurvey(all []Partition, latest int64) *Survey {
	s := &Survey{HasOffsets: true, plan: p, partitions: make(map[TopicPartition]*Partition, len(all)),
		byInput: make(map[*graph.Node][]*Partition), inputs: make(map[*graph.Node]*surveyed),
		holds: make(map[*Sink]Mark), hasFormer: make(map[*Sink]bool), sent: make(map[*graph.Node]int64),
		setBack: make(map[*graph.Node]int64), newestSent: make(map[*graph.Node]newestSent)}
	for i := range all {
		x := &all[i]
		s.partitions[x.TopicPartition], s.byInput[x.Input.Node] = x, append(s.byInput[x.Input.Node], x)
	}
	for n, partitions := range s.byInput {
		s.inputs[n] = sumUp(partitions)
	}
	for _, sink := range p.sinks {
		s.findHold(sink)
		s.newestSent[sink.Node] = s.findNewest(sink)
	}
	for _, n := range p.flow.Nodes {
		if n.IsProcessor {
			s.findSent(n, latest)
		}
	}
	if p.IsOneLog() {
		s.findPlaces()
	}
	s.turns, s.digest = p.turns(s), sync.OnceValue(func() uint64 { return digestOf(all) })
	return s
}

func sumUp(partitions []*Partition) *surveyed {
	none := Mark{At: Never}
	x := &surveyed{unread: none, unpaused: none, former: none, read: Never, most: Never, newest: -1, idle: math.MaxInt64}
	for _, p := range partitions {
		at, by := p.time, Cause{TopicPartition: p.TopicPartition}
		if p.Input.Disorder > 0 { // records that far behind are yet to be sorted
			at = max(at-p.Input.Disorder, -1)
		}
		if p.Input.HasUpstream() && p.Meta != nil {
			at = p.Meta.Watermark()
		}
		x.newest, x.idle = max(x.newest, p.time), min(x.idle, p.idle)
		switch {
		case p.isRead:
			x.read, x.most = min(x.read, at), min(x.most, p.most)
		case p.Next < p.Limit:
			x.unpaused.lower(at, by)
			fallthrough
		default:
			x.unread.lower(at, by)
		}
		if p.Meta != nil {
			x.former.lower(p.Meta.FormerHold(), by)
			x.hasTimers = x.hasTimers || p.Meta.MayHaveTimers()
		}
	}
	return x
}

func (s *Survey) findHold(sink *Sink) {
	hold := Mark{At: Never}
	for _, n := range sink.Inputs {
		for _, p := range s.byInput[n] {
			// A deploy that adds a Repartition moves operators to new tasks, with the records that they
			// hold. Until such a task has committed, its empty input would let windows close over those.
			if !sink.Hold.IsZero() && p.Meta == nil && p.Input.Repartition {
				hold.lower(-1, Cause{TopicPartition: p.TopicPartition})
			}
			if sink.Hold.IsZero() || p.Meta == nil || p.Input.IsMatch() { // the anchor has the holds
				continue
			}
			if at, ok := p.Meta.Marks.Get(sink.Hold).Get(); ok {
				hold.lower(at, Cause{p.TopicPartition, sink.Node})
			} else {
				s.hasFormer[sink] = true
			}
		}
	}
	s.holds[sink] = hold
}

// findSent notes the latest time that a processor has chosen. Times after latest are from before
// MaxAhead was set.
func (s *Survey) findSent(processor *graph.Node, latest int64) {
	s.sent[processor] = -1
	setBack, kept := int64(-1), int64(-1) // of the tasks in which it has set times back, and of the others
	for _, in := range s.plan.flow.Sub[processor].Inputs {
		for _, p := range s.byInput[in.Node] {
			at, back, own := int64(-1), int64(-1), int64(-1)
			if p.Meta.HasMarks() {
				at = p.Meta.Marks.Get(meta.SentTime.Of(processor.Name)).Or(-1)
				back = p.Meta.Marks.Get(meta.SetBackTime.Of(processor.Name)).Or(-1)
				own = p.Meta.Marks.Get(meta.LatestTime.Of(processor.Name)).Or(-1)
			} else if p.sent > p.time {
				at = p.sent
			}
			if at <= latest {
				s.sent[processor] = max(s.sent[processor], at)
			}
			if setBack = max(setBack, back); back < 0 && own <= latest {
				kept = max(kept, own)
			}
		}
	}
	if setBack >= 0 {
		s.setBack[processor] = max(setBack, kept)
	}
}

// End returns where a partition ends, if the survey knows it.
func (s *Survey) End(at TopicPartition) (end int64, ok bool) {
	if p := s.partitions[at]; p != nil && p.End >= 0 {
		return p.End, true
	}
	return -1, false
}

// CommittedEnd returns the committed offset of a partition if it is at the end, and else nil. s may
// be nil.
func (s *Survey) CommittedEnd(at TopicPartition) *meta.Committed {
	if s == nil {
		return nil
	}
	if p := s.partitions[at]; p != nil && p.Meta != nil && p.End >= 0 && p.Next >= p.End {
		return &meta.Committed{Next: p.Next, Known: true, Meta: *p.Meta}
	}
	return nil
}

// LacksEnds reports whether the leader of some partition has not answered.
func (s *Survey) LacksEnds() bool {
	for _, p := range s.partitions {
		if p.End < 0 {
			return true
		}
	}
	return false
}

// Digest returns a hash of the committed offsets with their metadata. It is never 0.
func (s *Survey) Digest() uint64 { return s.digest() }

func digestOf(all []Partition) (sum uint64) {
	for _, p := range all {
		if p.Meta != nil {
			h := fnv.New64a()
			fmt.Fprintln(h, p.Topic, p.Partition, p.Next, p.Meta.Encode())
			sum += h.Sum64()
		}
	}
	return max(sum, 1)
}

// Limit returns Partition.Limit.
func (s *Survey) Limit(at TopicPartition) int64 {
	if p := s.partitions[at]; p != nil {
		return p.Limit
	}
	return math.MaxInt64
}

// Newest returns the largest time of a lender, in ms, and for how long all its partitions have been
// idle. That is negative if one has unread records. partition is that of the task that asks.
func (s *Survey) Newest(l Lender, partition int32) (at int64, quiet time.Duration) {
	at, quiet = -1, math.MaxInt64
	switch x := s.inputs[l.Node]; {
	case l.Node.IsProcessor && l.IsRemote:
		at = s.sent[l.Node]
	case x == nil:
	case l.IsRemote:
		at, quiet = x.newest, x.idle
	default:
		for _, p := range s.byInput[l.Node] {
			if p.Partition == partition {
				at = max(at, p.time)
			}
		}
	}
	return at, quiet
}

// SetBack returns how far a processor has come in any task, if it sets times back in one; else -1.
func (s *Survey) SetBack(n *graph.Node) int64 {
	if at, ok := s.setBack[n]; ok {
		return at
	}
	return -1
}

// HasTimers reports whether the tasks of a processor may have timers of stream time.
func (s *Survey) HasTimers(processor *graph.Node) bool {
	for _, in := range s.plan.flow.Sub[processor].Inputs {
		if x := s.inputs[in.Node]; x != nil && x.hasTimers && in.HasUpstream() { // sources do not tell
			return true
		}
	}
	return false
}

// Watermark returns the watermark of an internal topic, by its source. A source partition at its
// end takes the time lent. If that is Never, so does one that a pause has ended.
func (s *Survey) Watermark(source *graph.Node, lent int64) Mark {
	return s.ofTopic(source, lent, make(map[*graph.Node]Mark))
}

func (s *Survey) ofTopic(source *graph.Node, lent int64, known map[*graph.Node]Mark) Mark {
	m, ok := known[source]
	if ok {
		return m
	}
	m.At = Never
	for _, n := range s.plan.flow.Before[source] {
		sink := s.plan.sinks[n]
		f := sink.formula
		if s.hasFormer[sink] {
			f = sink.former
		}
		values, causes := make([]Value, len(f.Terms)), make([]Cause, len(f.Terms))
		for k, term := range f.Terms {
			own := s.ofInput(term.Node, lent, known)
			if x := s.inputs[term.Node]; x != nil && s.hasFormer[sink] {
				own.lower(x.former.At, x.former.By)
			}
			values[k].At, causes[k] = own.At, own.By
		}
		if v := f.Least(values); v.At != Never {
			m.lower(v.At, causes[v.By])
		}
		m.lower(s.holds[sink].At, s.holds[sink].By)
	}
	known[source] = m
	return m
}

// ofInput returns the least watermark of a source over all its tasks; Never for other nodes.
func (s *Survey) ofInput(n *graph.Node, lent int64, known map[*graph.Node]Mark) Mark {
	in, x := s.plan.flow.Input[n], s.inputs[n]
	switch {
	case in == nil:
		return Mark{At: Never}
	case x == nil: // its topic is not known yet
		return Mark{At: -1}
	}
	m := x.unread
	if lent == Never {
		m = x.unpaused
	}
	if !in.HasUpstream() {
		if lent != Never {
			lent = min(lent, x.most)
		}
		m.lower(max(x.read, lent), Cause{})
	} else if x.read != Never {
		topic := s.ofTopic(n, lent, known)
		m.lower(max(x.read, topic.At), topic.By)
	}
	return m
}
