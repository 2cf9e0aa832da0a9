package keysample

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kolkstreams/kolk/changelog"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/control"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/keycheck"
)

const (
	sampleWithin = 10 * time.Second
	// While callers ask for a hash, the pause between two samples grows from soonest to latest.
	soonest, latest = 10 * time.Second, 5 * time.Minute
	// While tasks get keys that may not meet, it grows from firstPause to longestPause.
	firstPause, longestPause = time.Second, time.Minute
)

// Sampler samples the inputs of a running instance. It is safe for concurrent use.
type Sampler struct {
	ctx     context.Context
	c       *cluster.Cluster
	globals func(topic string) int32
	running sync.WaitGroup

	mu     sync.Mutex
	groups map[groupID]*watched
	topics map[string]*watched // those that callers have asked about
}

// groupID is a graph.Placing.Group, or the topic of a global table.
type groupID struct {
	group  int
	global string
}

// shape changes if the topic of a global table grows, or is created again.
type shape struct {
	id         [16]byte
	partitions int32
}

// watched is a group. Sampler.mu guards its fields.
type watched struct {
	id    groupID
	shape shape
	producers
	pastErr      error // why the control topic could not be read, if another try may succeed
	isRemembered bool  // the control topic was read
	isUnsaved    bool  // it lacks the latest proven hash
	isSuspect    bool  // the last sample had keys that the topology does not declare
	hasSample    bool
	isSentTo     bool // Place was called
	// positions are those at the start of the instance. Its tasks may process a record before a
	// sample sees it.
	positions positions

	reading              *reading  // nil unless a sample is being read
	began, next, awaited time.Time // of the first sample, the next one for Hash, and the last one of Await
}

// needsSaving reports whether the control topic must get the proven hashes. Java's alone is not
// worth that topic, unless the service sends: after retention and a restart, a stray record would
// else move its keys. It must not replace hashes that could not be read.
func (w *watched) needsSaving() bool {
	isOnlyJava := len(w.proven) == 1 && w.proven[0] == graph.Java
	return w.isUnsaved && w.isRemembered && (w.isSentTo || !isOnlyJava)
}

// reading is a sample that is being read. Its other fields are valid once done is closed.
type reading struct {
	done     chan struct{}
	conflict *changelog.TopicError
	err      error
}

// New returns a Sampler that works until ctx ends, which must be a context for serdes. globals
// returns how many partitions of a topic global tables read.
func New(ctx context.Context, c *cluster.Cluster, globals func(topic string) int32) *Sampler {
	return &Sampler{ctx: ctx, c: c, globals: globals,
		groups: make(map[groupID]*watched), topics: make(map[string]*watched)}
}

// Wait returns when no sample is being read. The context of New must have ended.
func (s *Sampler) Wait() {
	defer s.running.Wait()
	s.mu.Lock() // a sample that begins now is counted first; later ones see the context
	defer s.mu.Unlock()
}

// Hash returns the hash with which the producers of an undeclared topic have probably placed its
// keys. isSure is set if no key is known to be elsewhere. It never waits, but begins a sample if
// the last one is old.
func (s *Sampler) Hash(topic string) (_ graph.KeyHash, isSure bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.ofTopic(topic)
	if !time.Now().Before(w.next) {
		s.begin(w, 0)
	}
	hash, isSure := w.hash(topic)
	return hash, isSure && w.isRemembered
}

// Place returns the hash with which to write to an undeclared topic. It fails as Await does, and
// while the hashes of earlier runs cannot be read: a guess could part keys from their state.
func (s *Sampler) Place(ctx context.Context, topic string) (graph.KeyHash, error) {
	if err := s.await(ctx, topic, true); err != nil {
		return graph.Java, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.ofTopic(topic)
	w.isSentTo = true
	if !time.Now().Before(w.next) {
		s.begin(w, 0)
	}
	hash, _ := w.hash(topic) // under one lock with pastErr, or a guess could pass for a known hash
	return hash, w.pastErr
}

// Await samples a topic unless its hash is known. While several hashes fit, it does so every ten
// seconds. It fails only if there is no sample at all: a partition without a leader must not fail
// the records for the others.
func (s *Sampler) Await(ctx context.Context, topic string) error { return s.await(ctx, topic, false) }

// await also samples again if needsPast is set, and the hashes of earlier runs were not read.
func (s *Sampler) await(ctx context.Context, topic string, needsPast bool) error {
	s.mu.Lock()
	w := s.ofTopic(topic)
	lacksPast := needsPast && w.pastErr != nil
	if w.hasSample && !lacksPast && (!w.isAmbiguous() || time.Since(w.awaited) < soonest) {
		s.mu.Unlock()
		return nil
	}
	r := s.begin(w, 0)
	s.mu.Unlock()
	select {
	case <-r.done:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	w.awaited = time.Now()
	if !w.hasSample {
		return r.err
	}
	return nil
}

// CheckStart returns a *changelog.TopicError if the keys of some inputs are proven not to meet.
func (s *Sampler) CheckStart(ctx context.Context) error {
	groups := groupsOf(s.c)
	maps.DeleteFunc(groups, func(_ int, g group) bool { return !g.mayConflict() })
	return s.check(ctx, slices.Sorted(maps.Keys(groups)), keycheck.FewestKeys)
}

// check samples some groups concurrently, and returns the first conflict.
func (s *Sampler) check(ctx context.Context, groups []int, atLeast int64) error {
	var all []*reading
	s.mu.Lock()
	for _, id := range groups {
		all = append(all, s.begin(s.ofGroup(groupID{group: id}), atLeast))
	}
	s.mu.Unlock()
	for _, r := range all {
		select {
		case <-r.done:
		case <-ctx.Done():
			return nil
		}
		if r.conflict != nil {
			return r.conflict
		}
	}
	return nil
}

// Watch returns a conflict that only shows after the start, or nil once the context has ended.
// checks returns what the instance's tasks have seen. It reads no topic whose keys are as declared.
func (s *Sampler) Watch(checks func() []keycheck.PartitionCheck) error {
	type look struct {
		sampled int64
		pause   time.Duration
		at      time.Time
	}
	looks := make(map[int]look)
	var resolved *graph.Graph
	var groups map[int]group // of resolved
	for retry.Sleep(s.ctx, firstPause) {
		var due []int
		seen := checks()
		if !slices.ContainsFunc(seen, isSuspect) && !s.hasSuspect() {
			continue
		}
		if now := s.c.Resolved(); now != resolved {
			resolved, groups = now, groupsOf(s.c)
		}
		for id, g := range groups {
			last := looks[id]
			sampled, needsLook := s.progress(id, g, seen)
			if needsLook && sampled != last.sampled && time.Since(last.at) >= last.pause {
				due = append(due, id)
				looks[id] = look{sampled, min(max(firstPause, 2*last.pause), longestPause), time.Now()}
			}
		}
		slices.Sort(due)
		if err := s.check(s.ctx, due, 0); err != nil {
			return err
		}
		s.save()
	}
	return nil
}

func isSuspect(p keycheck.PartitionCheck) bool { return p.IsSuspect() }

func (s *Sampler) hasSuspect() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.groups {
		if w.isSuspect || w.needsSaving() {
			return true
		}
	}
	return false
}

// progress returns how many keys of a group the tasks have checked, and whether they or the last
// sample have found any that are not as declared.
func (s *Sampler) progress(id int, g group, seen []keycheck.PartitionCheck) (sampled int64, needsLook bool) {
	if g.hasOnePartition() || g.hasFunction() {
		return 0, false
	}
	s.mu.Lock()
	needsLook = s.ofGroup(groupID{group: id}).isSuspect
	s.mu.Unlock()
	topics := g.users()
	for _, p := range seen {
		if slices.Contains(topics, p.Topic) {
			sampled, needsLook = sampled+p.Sampled, needsLook || p.IsSuspect()
		}
	}
	return sampled, needsLook
}

// save notes proven hashes in the control topic. Retention may empty an input whose keys have
// state.
func (s *Sampler) save() {
	unsaved := make(map[int][]graph.KeyHash)
	s.mu.Lock()
	for id, w := range s.groups {
		if w.needsSaving() {
			unsaved[id.group], w.isUnsaved = w.proven, false
		}
	}
	s.mu.Unlock()
	for id, proven := range unsaved {
		topics := groupsOf(s.c)[id].users()
		if err := control.WriteHashes(s.ctx, s.c, topics, proven); err != nil && s.ctx.Err() == nil {
			s.c.Log.Warn("cannot note the partitioner of inputs; declare it with PartitionedAs", "topics", topics,
				"partitioner", proven[len(proven)-1].Code(), "error", err)
		}
	}
}

// ofGroup needs s.mu.
func (s *Sampler) ofGroup(id groupID) *watched {
	if s.groups[id] == nil {
		s.groups[id] = &watched{id: id}
	}
	return s.groups[id]
}

// ofTopic needs s.mu. topic may be the anchor of a pattern.
func (s *Sampler) ofTopic(topic string) *watched {
	w := s.topics[topic]
	if w == nil {
		id, app := groupID{global: topic}, s.c.Application
		readers := slices.DeleteFunc(s.c.Graph.Inputs(), func(in *graph.Input) bool { return in.Full(app) != topic })
		for _, in := range append(readers, s.c.Graph.Matching(app, topic)...) {
			id = groupID{group: in.Node.Placing(app).Group}
		}
		w = s.ofGroup(id)
		s.topics[topic] = w
	}
	if w.id.global == "" {
		return w
	}
	if now := (shape{s.c.Topics.ID(topic), max(s.c.Topics.Count(topic), s.globals(topic))}); now != w.shape {
		w = &watched{id: w.id, shape: now}
		s.groups[w.id], s.topics[topic] = w, w
	}
	return w
}

// begin needs s.mu. It returns the sample that is being read, if there is one.
func (s *Sampler) begin(w *watched, atLeast int64) *reading {
	if w.reading != nil {
		return w.reading
	}
	r := &reading{done: make(chan struct{}), err: context.Cause(s.ctx)}
	if r.err != nil {
		close(r.done)
		return r
	}
	w.reading = r
	needsPast, began := !w.isRemembered && w.id.global == "", w.positions
	s.running.Go(func() {
		defer close(r.done)
		g := s.inputsOf(w)
		found, proven, err := s.read(g, began, atLeast, needsPast && g.isUndeclared())
		r.err = err
		if err != nil && s.ctx.Err() == nil {
			s.c.Log.Debug("cannot sample keys", "topics", g.users(), "error", err)
		}
		isSuspect := found != nil && w.id.global == "" && !found.keys.IsAsDeclared()
		if isSuspect {
			r.conflict = found.conflict()
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		w.reading = nil
		if found != nil || err != nil {
			w.postpone()
		}
		if found == nil {
			if err == nil && began == nil {
				w.positions = positions{} // the topics are nearly empty, so all that can prove something is new
			}
			return
		}
		w.positions = found.began
		if needsPast {
			w.remember(proven, found.past)
		}
		// After a failed read, the next sample tries again.
		w.isRemembered = !needsPast || !g.isUndeclared() || found.pastErr == nil
		w.pastErr = nil
		if cluster.IsTemporary(found.pastErr) {
			w.pastErr = found.pastErr
		}
		isNews := w.add(found.keys)
		w.isUnsaved = w.isUnsaved || isNews && g.isUndeclared()
		w.hasSample, w.isSuspect = true, isSuspect
	})
	return r
}

// postpone sets the time of the next sample for Hash.
func (w *watched) postpone() {
	if w.began.IsZero() {
		w.began = time.Now()
	}
	w.next = time.Now().Add(min(max(soonest, time.Since(w.began)), latest))
}

// inputsOf returns the inputs that a group has now. Those of a pattern change.
func (s *Sampler) inputsOf(w *watched) group {
	for _, table := range s.c.Graph.Globals {
		if table.Topic == w.id.global {
			return group{{topic: table.Topic, partitions: w.shape.partitions, reading: table.Node.Serdes.Reading}}
		}
	}
	return groupsOf(s.c)[w.id.group]
}

// read returns a sample, and with needsPast the hashes that earlier runs have proven.
func (s *Sampler) read(
	g group, began positions, atLeast int64, needsPast bool,
) (_ *sample, proven []graph.KeyHash, _ error) {
	ctx, cancel := context.WithTimeout(s.ctx, sampleWithin)
	defer cancel()
	found, err := g.read(ctx, s.c, began, atLeast, needsPast)
	if found == nil || !needsPast {
		return found, nil, err
	}
	// A partition without a leader may have used up the time of the sample.
	ctx, cancel = context.WithTimeout(s.ctx, sampleWithin)
	defer cancel()
	proven, found.pastErr = control.ReadHashes(ctx, s.c, g.users())
	if found.pastErr != nil {
		s.c.Log.Debug("cannot read the partitioners of earlier runs", "topics", g.users(), "error", found.pastErr)
	}
	return found, proven, nil
}
