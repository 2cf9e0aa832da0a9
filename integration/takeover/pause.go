package takeover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk/integration/bench"
	"github.com/kolkstreams/kolk/integration/contract"
	"github.com/kolkstreams/kolk/integration/kafka"
	"github.com/kolkstreams/kolk/integration/wait"
)

// Figures has the names of what a round measures, in the order of the table.
var Figures = []string{joins, terminated, replaced, killed, balanced, atRest, median, p99}

const (
	joins      = "an instance joins with an empty disk"
	terminated = "SIGTERM"
	replaced   = "replacement as in a Deployment"
	killed     = "kill -9"
	balanced   = "from the join until tasks are balanced"
	atRest     = "longest pause at rest"
	median     = "latency at rest, median"
	p99        = "latency at rest, 99th percentile"
)

// GroupOf returns the title under which a chart shows one of Figures.
func GroupOf(figure string) string {
	switch figure {
	case balanced:
		return "Scaling: time until balanced"
	case atRest, median, p99:
		return "Latency at rest"
	}
	return "Scaling, stops, crashes: pause"
}

// Trial is a contender whose instances join, stop and die under load. It measures the longest time
// without a result in a partition, for a reader of committed records.
type Trial struct {
	Contender bench.Contender
	Standbys  int
	Keys      int
	Rounds    int
	Progress  io.Writer
}

// trial is a Trial that runs. The first error ends ctx, and the remaining steps do nothing.
type trial struct {
	Trial
	*traffic
	ctx     context.Context
	flags   contract.Flags
	members []*member
	starts  int
	results map[string][]time.Duration
}

// Run returns the values of each figure, one for each round. It fails if a result is wrong.
func (o Trial) Run(ctx context.Context, c *kafka.Cluster, app, dir string) (map[string][]time.Duration, error) {
	return o.run(ctx, c, app, dir, Session, (*trial).round)
}

func (o Trial) run(ctx context.Context, c *kafka.Cluster, app, dir string, session time.Duration,
	round func(*trial)) (_ map[string][]time.Duration, err error) {
	t := &trial{Trial: o, traffic: newTraffic(o.Keys), results: make(map[string][]time.Duration),
		flags: contract.Flags{Brokers: c.Seeds(), Scenario: "tally", Guarantee: contract.ExactlyOnce, Threads: 1, AppID: app,
			StateDir: dir, In: []string{app + "-in"}, Out: app + "-out", Partitions: partitions, Session: session,
			Standbys: o.Standbys}}
	if err := c.CreateTopics(ctx, partitions, t.flags.In[0], t.flags.Out); err != nil {
		return nil, err
	}
	t.client, err = kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.DefaultProduceTopic(t.flags.In[0]),
		kgo.ProducerLinger(time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ConsumeTopics(t.flags.Out), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return nil, err
	}
	t.ctx, t.fail = context.WithCancelCause(ctx)
	defer func() { err = errors.Join(err, t.cleanUp(ctx)) }()
	go t.read(t.ctx)

	began := time.Now()
	t.start("")
	for key := 0; key < o.Keys && t.ctx.Err() == nil; key++ {
		t.send(t.ctx, key)
	}
	t.until("the store is filled", t.isComplete)
	fmt.Fprintf(o.Progress, "  filled in %.0f s\n", time.Since(began).Seconds())
	var feeding sync.WaitGroup
	stop := make(chan struct{})
	feeding.Go(func() { t.feed(t.ctx, stop) })
	for range o.Rounds {
		round(t)
	}
	close(stop)
	feeding.Wait()
	t.until("every record has its result", t.isComplete)
	return t.results, context.Cause(t.ctx)
}

// cleanUp frees the disks for the next trial.
func (t *trial) cleanUp(ctx context.Context) (err error) {
	t.fail(nil)
	defer t.client.Close()
	for _, m := range t.members {
		err = errors.Join(err, m.Kill())
	}
	_, deleted := kadm.NewClient(t.client).DeleteTopics(ctx, t.flags.In[0], t.flags.Out, t.flags.AppID+"-rows-changelog")
	return errors.Join(err, deleted, os.RemoveAll(t.flags.StateDir))
}

// round begins and ends with one instance. Every other event hits one of two.
func (t *trial) round() {
	t.settle()
	t.measure(joins, func() {
		began := time.Now()
		t.start("")
		t.until("the tasks are balanced", t.isBalanced)
		t.flow(0)
		t.note(balanced, time.Since(began))
	})
	t.flow(4 * time.Second)
	if longest, latencies := t.reset(); len(latencies) > 0 {
		t.note(atRest, longest)
		t.note(median, latencies[len(latencies)/2])
		t.note(p99, latencies[len(latencies)*99/100])
	}
	var first, second, third string
	t.measure(replaced, func() {
		t.start("")
		first = t.endOldest((*member).terminate)
	})
	t.measure(terminated, func() { second = t.endOldest((*member).terminate) })
	t.start(second)
	t.settle()
	t.measure(killed, func() { third = t.endOldest((*member).Kill) })
	t.check(errors.Join(os.RemoveAll(first), os.RemoveAll(third)))
}

// measure notes the longest pause from an event until the group is at rest again.
func (t *trial) measure(figure string, event func()) {
	t.reset()
	event()
	t.settle()
	longest, _ := t.reset()
	t.note(figure, longest)
}

func (t *trial) note(figure string, d time.Duration) {
	if t.ctx.Err() == nil {
		t.results[figure] = append(t.results[figure], d)
		fmt.Fprintf(t.Progress, "  %s  %s: %.2f s\n", time.Now().Format(time.TimeOnly), figure, d.Seconds())
	}
}

// start starts an instance, with an empty disk if dir is empty, and waits until it is ready.
func (t *trial) start(dir string) {
	if t.starts++; dir == "" {
		dir = filepath.Join(t.flags.StateDir, strconv.Itoa(t.starts))
	}
	f := t.flags
	f.StateDir = dir
	if t.ctx.Err() != nil {
		return
	}
	if m, err := startMember(t.Contender, f, t.fail); t.check(err) {
		t.members = append(t.members, m)
		t.until("the new instance is ready", m.isReady.Load)
	}
}

// endOldest ends an instance, and returns its state directory.
func (t *trial) endOldest(end func(*member) error) string {
	if t.ctx.Err() != nil {
		return ""
	}
	m := t.members[0]
	t.members = t.members[1:]
	m.isEnding.Store(true)
	t.check(end(m))
	return m.dir
}

// settle waits until the tasks are balanced, the standbys have caught up, and results come.
func (t *trial) settle() {
	t.until("the group is at rest", func() bool {
		n := len(t.members)
		want := int64(partitions * min(1+t.Standbys, n) / n)
		return t.isBalanced() && !slices.ContainsFunc(t.members, func(m *member) bool { return m.current.Load() < want })
	})
	t.flow(1500 * time.Millisecond)
}

// flow waits for the results of the records of the next d.
func (t *trial) flow(d time.Duration) {
	at := time.Now().Add(d)
	t.until("all partitions have results", func() bool { return t.hasReached(at) })
}

func (t *trial) isBalanced() bool {
	groups, err := kadm.NewClient(t.client).DescribeGroups(t.ctx, t.flags.AppID)
	g := groups[t.flags.AppID]
	return err == nil && g.State == "Stable" && len(g.Members) == len(t.members) &&
		!slices.ContainsFunc(g.Members, func(m kadm.DescribedGroupMember) bool {
			a, ok := m.Assigned.AsConsumer()
			return !ok || len(a.Topics) != 1 || len(a.Topics[0].Partitions) != partitions/len(t.members)
		})
}

func (t *trial) until(what string, holds func() bool) {
	if t.ctx.Err() != nil {
		return // the trial has failed, so what holds looks at may be missing
	}
	t.check(wait.For{What: "the moment when " + what, Limit: 15 * time.Minute}.UntilTrue(t.ctx, holds))
}

func (t *trial) check(err error) bool {
	if err != nil {
		t.fail(err)
	}
	return err == nil
}
