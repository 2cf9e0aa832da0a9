package worker

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/meta"
	"github.com/kolkstreams/kolk/internal/engine/watermark"
	"github.com/kolkstreams/kolk/internal/instance/pause"
	"github.com/kolkstreams/kolk/internal/instance/report"
	"github.com/kolkstreams/kolk/internal/notice"
)

// Tasks behind repartition topics go by a watermark: see package internal/engine/watermark. The
// committed offsets of all instances say how far the tasks before a topic have come.

// Watermarks asks the brokers for watermarks, for all workers of an instance. The keys of its maps
// are declared sub-topologies.
type Watermarks struct {
	c      *cluster.Cluster
	cfg    Config
	needed map[*graph.Sub]bool // records of several tasks meet in the inputs of the sub-topology
	feeds  map[*graph.Sub]bool // the sub-topology writes inputs of such a sub-topology
	waits  map[*graph.Sub]bool // its tasks wait for the slowest source
	// slack is by how many ms a watermark may hold a task back before its stores grow much larger than
	// they need to be.
	slack map[*graph.Sub]int64

	Pauses *pause.Agent // is set before tasks run

	// turn guards the rest. It is held over requests, and virtual time would stop at a mutex.
	turn    chan struct{}
	order   *pause.Order // at the last question
	graph   *graph.Graph // as it was resolved at the last question
	plan    *watermark.Plan
	inputs  []*graph.Input // of the sub-topologies in needed and feeds
	idle    watermark.Idle
	asked   time.Time // when the last question began
	answers map[*graph.Sub]subWatermark
}

// subWatermark is what the brokers say about the tasks of a sub-topology.
type subWatermark struct {
	at      int64 // the watermark, ms
	by      watermark.Holder
	ends    cluster.Ends // of all inputs
	offsets engine.Offsets
	limits  []int64            // by partition: see watermark.Plan.Limits
	slowest []watermark.Holder // by partition: who sets the limit
}

const (
	askSoon  = 10 * time.Millisecond  // between two questions, while a result waits
	askLater = 500 * time.Millisecond // the same if the answer does not change
	askRelay = time.Second            // the same if only tasks behind this one wait, which go by its clock
	askIdle  = 5 * time.Second        // the same if nothing waits
)

// aheadRecords is how many records a task may read past the limit before it waits for other tasks,
// for each 100 ms between two commits. The others see only what the task has committed. So tasks
// that are equally far read no more than this from one commit to the next.
const aheadRecords = 10_000

// aheadOf returns engine.Env.AheadRecords for the tasks of a sub-topology.
func (m *Watermarks) aheadOf(s *graph.Sub, commitEvery time.Duration) int64 {
	if m.waits[s.Declared()] {
		return aheadRecords * max(1, int64(commitEvery/(100*time.Millisecond)))
	}
	return 0
}

// NewWatermarks finds out which tasks need watermarks.
func NewWatermarks(c *cluster.Cluster, cfg Config) *Watermarks {
	m := &Watermarks{c: c, cfg: cfg, plan: watermark.New(c.Graph), needed: make(map[*graph.Sub]bool),
		feeds: make(map[*graph.Sub]bool), waits: make(map[*graph.Sub]bool), slack: make(map[*graph.Sub]int64),
		turn: make(chan struct{}, 1)}
	for _, s := range c.Graph.Subs {
		m.needed[s] = m.plan.Needed(s, c.Topics.Tasks)
	}
	for _, s := range c.Graph.Subs {
		m.feeds[s], m.waits[s] = m.plan.Meets(s, c.Topics.Tasks), m.plan.Waits(s, c.Topics.Tasks)
		m.slack[s] = math.MaxInt64
		for _, d := range s.Stores {
			if life := max(d.Retention, d.TTL); life > 0 {
				m.slack[s] = min(m.slack[s], life/4)
			}
		}
	}
	return m
}

// Used reports whether any task needs watermarks.
func (m *Watermarks) Used() bool {
	for _, needed := range m.needed {
		if needed {
			return true
		}
	}
	return false
}

// resolve takes over the topics that patterns read now.
func (m *Watermarks) resolve() {
	g := m.c.Resolved()
	if g == m.graph {
		return
	}
	m.graph, m.plan, m.inputs = g, watermark.New(g), nil
	for _, s := range g.Subs {
		if m.feeds[s.Declared()] || m.needed[s.Declared()] {
			m.inputs = append(m.inputs, s.Inputs...)
		}
	}
}

// ask returns what the committed offsets say now. Callers that wait for the same question share its
// answer.
func (m *Watermarks) ask(ctx context.Context) (map[*graph.Sub]subWatermark, error) {
	called := time.Now()
	m.turn <- struct{}{}
	defer func() { <-m.turn }()
	if m.asked.After(called) {
		return m.answers, nil
	}
	now := time.Now()
	m.resolve()
	order := m.Pauses.Order()
	if order != m.order {
		m.order = order
		m.idle.Resume(now)
	}
	// The order matters: a committed offset that is at an end which was read later proves that
	// nothing is left.
	offsets, err := m.c.Offsets(ctx, false)
	if err != nil {
		return nil, fmt.Errorf("read committed offsets: %w", err)
	}
	ends, err := m.c.Ends(ctx, m.inputs)
	if err != nil {
		return nil, err
	}
	parts := make(map[*graph.Input][]watermark.Partition)
	look := func(in *graph.Input) []watermark.Partition {
		out, known := parts[in]
		if known {
			return out
		}
		topic := in.Full(m.cfg.Application)
		for p := range m.c.Topics.Count(topic) {
			tp := exactlyonce.TopicPartition{Topic: topic, Partition: p}
			out = append(out, m.partition(in, tp, offsets.At(topic, p), ends[topic][p], now))
			if offsets.At(topic, p).Next >= m.limit(order, in, p) {
				out[p].Still = math.MaxInt64 // other sources must not wait for it on the way to their offsets
			}
		}
		parts[in] = out
		return out
	}
	g := m.graph // both is called without the lock
	both := func(inputs ...*graph.Input) (committed, last []int64) {
		for _, in := range g.Reading(inputs) {
			topic := in.Full(m.cfg.Application)
			for p := range m.c.Topics.Count(topic) {
				committed = append(committed, offsets.At(topic, p).Next)
				last = append(last, min(ends[topic][p], m.limit(order, in, p)))
			}
		}
		return committed, last
	}
	m.asked, m.answers = now, make(map[*graph.Sub]subWatermark)
	for _, s := range m.graph.Subs {
		a := subWatermark{ends: ends, offsets: both}
		if m.needed[s.Declared()] {
			a.at, a.by = m.plan.Watermark(s, look)
		}
		if m.waits[s.Declared()] {
			a.limits, a.slowest = m.plan.Slowest(s, look)
		}
		m.answers[s.Declared()] = a
	}
	return m.answers, nil
}

// partition returns the times of a partition, by what is committed for it and where it ends.
func (m *Watermarks) partition(in *graph.Input, tp exactlyonce.TopicPartition, c meta.Committed, end int64,
	now time.Time) watermark.Partition {
	p := watermark.Partition{Time: -1, Clock: -1, Sent: -1}
	if c.Known {
		p = watermark.PartitionOf(&c.Meta, now.UnixMilli(), m.cfg.MaxAhead.Milliseconds())
	}
	p.Read = c.Next >= end || end == 0
	maxIdle := m.cfg.MaxIdle
	if m.cfg.CloseIdle > 0 {
		maxIdle = min(maxIdle, m.cfg.CloseIdle) // then the wall clock moves the partition on
	}
	if in.Pattern != nil || in.Repartition && maxIdle <= 0 {
		return p
	}
	p.HeldBack = in.HasUpstream() && p.Clock < p.Time
	return m.idle.Look(watermark.TopicPartition{Topic: tp.Topic, Partition: tp.Partition}, p, c.Next, end, maxIdle, now)
}

// watermarkRequest is what a worker knows of its questions for watermarks.
type watermarkRequest struct {
	brokerRequest
	isNeeded  bool          // a later watermark would move the clock of a task
	isWaiting bool          // a result waits for the watermark
	pause     time.Duration // between two questions
	asked     time.Time     // when the last question began
	relay     time.Time     // when to ask although no result waits
	// unanswered is when the first request after the last response began; zero if there is none.
	unanswered time.Time
	err        error // of the last request
}

// isOverdue reports whether no request has succeeded for long.
func (q *watermarkRequest) isOverdue(now time.Time) bool {
	return !q.unanswered.IsZero() && now.Sub(q.unanswered) >= longWait
}

// endLimits lets all sources go on, because their limits cannot be renewed. One partition without a
// leader must not stop the others. The watermarks stay, so no record becomes late.
func (w *Worker) endLimits() {
	for _, t := range w.tasks {
		t.SetAheadLimit(math.MaxInt64)
	}
	problem := "they cannot be looked up; behind repartition topics, results that go by event time wait, and state grows"
	if err := w.watermarks.err; err != nil {
		problem += ": " + err.Error()
	}
	w.noticeWatermarks(problem)
}

func (w *Worker) noticeWatermarks(problem string) {
	w.env.Observer.Notice(notice.Notice{Kind: notice.Watermarks, Subject: "watermarks of " + w.subject(), Problem: problem,
		Remedy: "check whether all input partitions have a leader, and whether the group's coordinator answers; " +
			"kolk keeps trying"})
}

// untilWatermark returns wait, or less if a question for watermarks is due before.
func (w *Worker) untilWatermark(wait time.Duration) time.Duration {
	q := &w.watermarks
	if q.isOpen || !q.isNeeded {
		return wait
	}
	due := q.next
	if !q.isWaiting && q.relay.After(due) {
		due = q.relay
	}
	return min(wait, max(0, time.Until(due)))
}

// askWatermarks asks for watermarks if tasks need later ones. The answer is waited for in the
// background.
func (w *Worker) askWatermarks() {
	q, now, all := &w.watermarks, time.Now(), w.env.Watermarks
	if q.isOverdue(now) {
		w.endLimits()
	}
	if q.isOpen || w.state != processing || now.Before(q.next) {
		return
	}
	hadWaited := q.isWaiting
	q.isNeeded, q.isWaiting = q.err != nil, false // only a response ends the notice
	relay := askIdle
	for _, t := range w.tasks {
		needs, waits, err := t.NeedsWatermark()
		if err != nil {
			w.failed(t, err)
			return
		}
		if !needs {
			t.slow = slowInput{}
		}
		t.wait.round = t.RowRound()
		needsLimit := t.NeedsAheadLimit() || t.wait.round != nil
		q.isNeeded = q.isNeeded || needs || needsLimit
		q.isWaiting = q.isWaiting || waits || needsLimit || needs && t.HeldBack() > all.slack[t.sub.Declared()]
		if needs && all.feeds[t.sub.Declared()] {
			relay = askRelay
		}
	}
	q.relay = q.asked.Add(relay)
	if !q.isNeeded || !q.isWaiting && now.Before(q.relay) {
		return
	}
	if !hadWaited {
		q.pause = askSoon
	}
	q.isOpen, q.asked = true, now
	if q.unanswered.IsZero() {
		q.unanswered = now
	}
	w.env.Host.Go(func() {
		answers, err := all.ask(w.env.Context)
		w.post(func() {
			q.isOpen, q.err = false, err
			if err != nil {
				w.env.Log.Debug("looking up watermarks failed; trying again", "worker", w.index, "error", err)
			} else {
				if q.isOverdue(time.Now()) {
					w.noticeWatermarks("")
				}
				q.unanswered = time.Time{}
			}
			if err == nil && w.takeWatermarks(answers) {
				q.pause = askSoon
			} else {
				q.pause = min(2*q.pause, askLater)
			}
			q.next = time.Now().Add(q.pause)
		})
	})
}

// takeWatermarks hands the answers to the tasks. It reports whether a watermark has moved.
func (w *Worker) takeWatermarks(answers map[*graph.Sub]subWatermark) (moved bool) {
	all := w.env.Watermarks
	for _, t := range w.tasks {
		a, ok := answers[t.sub.Declared()]
		if !ok {
			continue
		}
		if all.needed[t.sub.Declared()] {
			mark := engine.Watermark{At: a.at, Idle: a.by.Input == nil, Ends: make([]int64, len(t.sub.Inputs))}
			for _, i := range t.inputs {
				if t.sub.Inputs[i].HasUpstream() {
					mark.Ends[i] = a.ends[t.topic(i)][t.taskID.Partition]
				}
			}
			moved = t.AddWatermark(mark) || moved
			moved = t.AdvanceRound(t.wait.round, a.offsets) || moved
			t.slow.update(w.env.Application, a.at, a.by)
		}
		if all.waits[t.sub.Declared()] {
			if t.SetAheadLimit(a.limits[t.taskID.Partition]) {
				moved, t.wait.since = true, time.Now() // to wait for a source that moves is no fault
			}
			t.wait.slowest = a.slowest[t.taskID.Partition]
		}
	}
	return moved
}

// slowInput is the partition that holds the stream time of a task back.
type slowInput struct {
	topic     string // empty if there is none
	partition int32
	at        int64     // the time of the partition, ms
	since     time.Time // when at last changed
}

func (s *slowInput) update(app string, at int64, by watermark.Holder) {
	if by.Input == nil {
		*s = slowInput{}
		return
	}
	topic, p := by.Input.Full(app), int32(by.Partition)
	if s.topic != topic || s.partition != p || s.at != at {
		*s = slowInput{topic: topic, partition: p, at: at, since: time.Now()}
	}
}

// report returns the partition for Health if it holds the task back, by behind ms.
func (s *slowInput) report(behind int64) *report.Slow {
	if behind <= 0 || s.topic == "" {
		return nil
	}
	return &report.Slow{Topic: s.topic, Partition: s.partition, Since: s.since,
		Behind: time.Duration(behind) * time.Millisecond}
}
