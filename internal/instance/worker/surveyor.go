package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kolkstreams/kolk/exactlyonce"
	"github.com/kolkstreams/kolk/internal/cluster"
	"github.com/kolkstreams/kolk/internal/cluster/retry"
	"github.com/kolkstreams/kolk/internal/engine"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/progress"
	"github.com/kolkstreams/kolk/internal/instance/pause"
)

// Surveyor asks the brokers how far the tasks of all instances have come, for all workers of an
// instance: see package internal/engine/progress.
type Surveyor struct {
	Plan   *progress.Plan
	Pauses *pause.Agent // is set before tasks run

	c         *cluster.Cluster
	slowClock *slowClock
	// turn guards the rest. It is held over requests, and virtual time would stop at a mutex.
	turn     chan struct{}
	surveyor progress.Surveyor
	order    *pause.Order // at the last survey; nil if that has failed
	asked    time.Time    // when the last survey began
	last     *progress.Survey
	err      error // why the last survey lacks some ends
}

// NewSurveyor returns the surveyor of an instance.
func NewSurveyor(env *Env) *Surveyor {
	c, cfg := env.Cluster, env.Config
	plan := progress.NewFor(c.Graph, c.Topics.Tasks, cfg.Guarantee == exactlyonce.AtLeastOnce)
	patience := progress.PatienceOf(cfg.MaxIdle.Milliseconds(), cfg.CloseIdle.Milliseconds())
	return &Surveyor{Plan: plan, c: c, slowClock: &env.slowClock, turn: make(chan struct{}, 1),
		surveyor: progress.Surveyor{Plan: plan, Patience: patience, MaxAhead: cfg.MaxAhead.Milliseconds(),
			HasDelays: !cfg.IgnoresDelays}}
}

// aheadRecords is how many records a task may read past the limit before it waits for other tasks,
// for each 100 ms between two commits. The others see only what the task has committed. So tasks
// that are equally far read no more than this from one commit to the next.
const aheadRecords = 10_000

// aheadOf returns engine.Env.AheadRecords for the tasks of a sub-topology.
func (m *Surveyor) aheadOf(s *graph.Sub, commitEvery time.Duration) int64 {
	if m.Plan.Waits(s) {
		return aheadRecords * max(1, int64(commitEvery/(100*time.Millisecond)))
	}
	return 0
}

// outageAfter is how long a survey takes only if the brokers were away. Requests are tried again,
// so it need not fail.
const outageAfter = 5 * time.Second

// Survey returns what the brokers say now. Callers that wait for the same survey share it. If some
// leaders do not answer, there is both a survey without their ends and an error.
func (m *Surveyor) Survey(ctx context.Context) (*progress.Survey, error) {
	return m.surveyFrom(ctx, time.Now())
}

// surveyFrom is Survey for a caller that can wait until a time, so that others share its survey.
func (m *Surveyor) surveyFrom(ctx context.Context, begins time.Time) (*progress.Survey, error) {
	called := time.Now()
	if wait := begins.Sub(called); wait > 0 {
		retry.Sleep(ctx, wait)
	}
	m.turn <- struct{}{}
	defer func() { <-m.turn }()
	if m.asked.After(called) {
		return m.last, m.err
	}
	now, order := time.Now(), m.Pauses.Order()
	if order != m.order || order.Stage >= pause.Draining {
		m.order = order
		m.surveyor.Resume(now)
	}
	// The order matters: a committed offset that is at an end which was read later proves that
	// nothing is left.
	offsets, err := m.c.Offsets(ctx, false)
	if err != nil {
		m.order = nil // an outage is no idle time
		return nil, fmt.Errorf("read committed offsets: %w", err)
	}
	inputs := m.c.Resolved().Inputs()
	growth := make(chan error, 1)
	go func() { growth <- m.c.CheckGrowth(ctx, inputs) }()
	ends, err := m.c.Ends(ctx, inputs)
	// Watermarks would pass the records in the new partitions. WatchTopics ends the instance, or the
	// pattern adds them.
	grown := <-growth
	if grown != nil {
		m.order = nil
		return nil, grown
	}
	if errors.Is(err, context.Canceled) {
		return nil, err
	}
	var all []progress.Partition
	for _, in := range inputs {
		topic := in.Full(m.c.Application)
		for p := range m.c.Topics.Count(topic) {
			c := offsets.At(topic, p)
			x := progress.Partition{TopicPartition: progress.TopicPartition{Topic: topic, Partition: p}, Input: in,
				Next: c.Next, End: ends.At(topic, p), Limit: engine.NoLimit}
			if c.Known {
				x.Meta = &c.Meta
			}
			if order.Stage != pause.None {
				x.Limit = order.Limit(topic, p, m.c.Graph.IsSource(in))
			}
			all = append(all, x)
		}
	}
	m.surveyor.Lag = m.slowClock.lag(now)
	m.asked, m.last, m.err = now, m.surveyor.Survey(all, now), err
	if err == nil && time.Since(now) >= outageAfter {
		m.surveyor.Resume(time.Now())
	}
	return m.last, m.err
}
