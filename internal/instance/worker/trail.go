package worker

import (
	"context"
	"maps"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/state"
)

// trail has the last record of the open transaction in each partition that the application reads.
type trail struct {
	topics []trailTopic
	open   []*trailEnd
	// isInTheWay is set if the transaction may hide an awaited record from its reader.
	isInTheWay atomic.Bool
	isPartial  bool // some offsets are missing, as of a topic that has grown
}

type trailTopic struct {
	name string
	ends []trailEnd // by partition
}

type trailEnd struct {
	last   *kgo.Record
	isOpen atomic.Bool  // for other goroutines: last is set
	next   atomic.Int64 // after the last committed record
}

func (t *trail) init(env *Env) {
	for _, out := range env.Graph.Outputs() {
		names := []string{out.Full(env.Application)}
		if out.Dynamic {
			names, _ = env.Graph.UserTopics()
		}
		for _, name := range names {
			if t.of(name) == nil && (out.Repartition || env.Graph.Takes(env.Application, name)) {
				t.topics = append(t.topics, trailTopic{name, make([]trailEnd, env.Cluster.Topics.Count(name))})
			}
		}
	}
}

func (t *trail) of(topic string) []trailEnd {
	for i := range t.topics {
		if t.topics[i].name == topic {
			return t.topics[i].ends
		}
	}
	return nil
}

func (t *trail) add(r *kgo.Record) {
	ends := t.of(r.Topic)
	if int(r.Partition) >= len(ends) {
		t.isPartial = t.isPartial || ends != nil
		return
	}
	e := &ends[r.Partition]
	if e.last == nil {
		t.open = append(t.open, e)
		e.isOpen.Store(true)
	}
	e.last = r
}

// mayHide reports whether the open transaction may have a record before a mark.
func (t *trail) mayHide(m state.Mark) bool {
	ends := t.of(m.Topic)
	return int(m.Partition) < len(ends) && ends[m.Partition].isOpen.Load() && ends[m.Partition].next.Load() < m.Next
}

// clear is called at the end of a transaction.
func (t *trail) clear() {
	for _, e := range t.open {
		e.last = nil
		e.isOpen.Store(false)
	}
	t.open, t.isPartial = t.open[:0], false
}

// sent says how far the tasks of an instance have written the topics that the application reads.
// What their former owners have written is covered by asking the brokers once.
type sent struct {
	mu     sync.Mutex
	next   map[string][]int64 // by partition
	gaps   int                // counts the times when records were missed
	listed map[string]int     // gaps at the last request for a topic's ends
	// Samples of earlier answers, by topic. Else an old token would chase the present end, which a
	// task that lags never reaches.
	samples map[string][]sentSample
	// finished is what callers have awaited since the last gap; the marks lack Next. It is by topic,
	// because a record may be finished for one topic, and still be in a call upstream of another.
	finished map[string]map[state.Mark]int64
}

// sentSample has marks past all that follows from some finished records.
type sentSample struct {
	at       time.Time
	finished map[state.Mark]int64
	marks    []state.Mark
}

const (
	sampleEvery = 5 * time.Second
	mostSamples = 120
)

func partitionOf(m state.Mark) state.Mark {
	m.Next = 0
	return m
}

// recall returns the oldest sample that covers some finished marks. If there is none, it begins the
// next one if that is due.
func (s *sent) recall(topic string, after []state.Mark) (_ sentSample, isOld bool) {
	if s.samples == nil {
		s.samples, s.finished = make(map[string][]sentSample), make(map[string]map[state.Mark]int64)
	}
	all := s.samples[topic]
	if i := sort.Search(len(all), func(i int) bool {
		return !slices.ContainsFunc(after, func(m state.Mark) bool { return all[i].finished[partitionOf(m)] < m.Next })
	}); i < len(all) {
		return all[i], true
	}
	if s.finished[topic] == nil {
		s.finished[topic] = make(map[state.Mark]int64)
	}
	finished := s.finished[topic]
	for _, m := range after {
		finished[partitionOf(m)] = max(finished[partitionOf(m)], m.Next)
	}
	if !s.isSampleDue(topic) {
		return sentSample{}, false
	}
	return sentSample{at: time.Now(), finished: maps.Clone(finished)}, false
}

func (s *sent) isSampleDue(topic string) bool {
	all := s.samples[topic]
	return len(all) == 0 || time.Since(all[len(all)-1].at) >= sampleEvery
}

func (s *sent) raise(topic string, partition int32, next int64) {
	if s.next == nil {
		s.next, s.listed = make(map[string][]int64), make(map[string]int)
	}
	all := s.next[topic]
	if lack := int(partition) + 1 - len(all); lack > 0 {
		all = append(all, make([]int64, lack)...)
		s.next[topic] = all
	}
	all[partition] = max(all[partition], next)
}

// noteGap is called before a new task answers callers, and when an input has lost records.
func (s *sent) noteGap() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gaps, s.samples = s.gaps+1, nil
}

// commit takes over the trail of a committed transaction.
func (s *sent) commit(t *trail) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range t.open {
		r := e.last
		switch s.raise(r.Topic, r.Partition, r.Offset+1); {
		case r.Offset < 0: // a broker may acknowledge a duplicate without its offset
			t.isPartial = true
		case e.next.Swap(r.Offset+1) > r.Offset: // the partition has lost records
			t.isPartial, s.next[r.Topic][r.Partition] = true, r.Offset+1
		}
	}
	if t.isPartial {
		s.gaps, s.samples = s.gaps+1, nil
	}
	t.clear()
}

// Sent returns marks past all that tasks have committed to a topic, here or under former owners,
// when they had finished the records before the marks in after.
func (env *Env) Sent(ctx context.Context, topic string, after []state.Mark) (marks []state.Mark, err error) {
	s := &env.sent
	s.mu.Lock()
	gaps, listed := s.gaps, s.listed[topic]
	sample, isOld := s.recall(topic, after)
	s.mu.Unlock()
	if isOld {
		return sample.marks, nil
	}
	var ends cluster.Ends
	if listed < gaps {
		if ends, err = env.Cluster.EndsOf(ctx, cluster.Written, []string{topic}); err != nil {
			return nil, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, end := range ends[topic] {
		s.raise(topic, p, end)
		s.listed[topic] = max(s.listed[topic], gaps)
	}
	for p, next := range s.next[topic] {
		if next > 0 {
			marks = append(marks, state.Mark{Topic: topic, Partition: int32(p), Next: next})
		}
	}
	if all := s.samples[topic]; sample.finished != nil && gaps == s.gaps && s.isSampleDue(topic) {
		sample.marks = marks
		s.samples[topic] = append(all[max(0, len(all)+1-mostSamples):], sample)
	}
	return marks, nil
}
