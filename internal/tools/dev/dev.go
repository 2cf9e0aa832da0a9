// Package dev runs an application on an embedded broker, with records from JSON Lines.
package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/clocks"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/engine/text"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/notice"
	"github.com/kolkstreams/kolk/topology"
)

// Config says what to run. Run calls its functions one at a time.
type Config struct {
	App        kolk.Config // from setup.LoadOffline, with HTTP.Listen
	Topology   *topology.Topology
	NewApp     func(context.Context, *topology.Topology, kolk.Config) (*kolk.App, error)
	Partitions int32
	Input      io.Reader
	IsTyped    bool   // Input is a terminal
	Topic      string // of lines that name none
	End        bool   // at the end of the input, advance event time until no result waits
	Serve      bool   // go on after the end of the input

	Started func(broker, url string, inputs []string)
	Results func([]Record, []Drop) error
	BadLine func(error) error   // an error ends the input
	Notice  func(notice.Notice) // about a likely mistake in the topology
	Ended   func(Summary)       // all input is processed

	// OlderLine gets the first line that is processed after one that a backlog would have after it.
	OlderLine func(number int)
}

// Summary says what became of the input.
type Summary struct {
	Records int
	Pending []clocks.Pending // of all tasks
}

// session is one call of Run.
type session struct {
	Config
	graph    *graph.Graph
	sources  []*graph.Input // of graph
	inputs   []string       // see inputsOf
	catalog  *text.Catalog
	broker   *broker
	client   *kgo.Client
	instance *instance.Instance
	lineage  lineage
	summary  Summary
	advice   advice

	batch      []*kgo.Record // not sent yet; all of one topic, except in a backlog
	lastTime   time.Time     // of the last line that had one
	read       map[partition]int64
	counts     map[string]int32 // of partitions, until the application starts
	lines      source
	hasBacklog bool
	newest     newestLines // nil if OlderLine is not to be called
}

// showEvery is how long a line or a result waits for others.
const showEvery = 100 * time.Millisecond

// Run returns when the input is processed, or when ctx ends. Call Isolate first.
func Run(ctx context.Context, c Config) (err error) {
	s := &session{Config: c, graph: graph.GraphOf(c.Topology), read: make(map[partition]int64),
		counts: make(map[string]int32)}
	s.sources, s.inputs = s.graph.Inputs(), inputsOf(s.graph)
	s.catalog = text.NewRegistering(context.WithoutCancel(ctx), s.graph, c.App.Application) // see showRest
	if s.App.StateDir, err = os.MkdirTemp("", "kolk-dev-"); err != nil {
		return fmt.Errorf("make a state directory: %w; set TMPDIR to a writable directory", err)
	}
	defer os.RemoveAll(s.App.StateDir)
	if s.broker, err = startBroker(c.Partitions); err != nil {
		return err
	}
	defer s.broker.Close()
	s.App.Brokers, s.App.Workers = s.broker.ListenAddrs(), 1
	s.App.InternalTopics = kolk.InternalTopics{Config: map[string]string{"retention.ms": "-1"}} // samples are old
	s.lineage.aliases = s.graph.Aliases()
	s.lineage.watch(&s.App)
	s.client, err = kgo.NewClient(kgo.SeedBrokers(s.App.Brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond), kgo.WithHooks(&s.lineage),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(showEvery))
	if err != nil {
		return err
	}
	defer s.client.Close()
	if err := s.createTopics(ctx); err != nil {
		return err
	}
	return s.run(ctx)
}

func (s *session) run(outer context.Context) error {
	ctx, stop := context.WithCancel(outer)
	defer stop()
	app, err := s.NewApp(ctx, s.Topology, s.App)
	if err != nil {
		return err
	}
	ignoreDelays(host.Of(app))
	s.advice.watch(host.Of(app), s.graph)
	s.lines = newSource(ctx, s.Input)
	if s.graph.IsOrdered {
		s.newest = make(newestLines)
	}
	err = s.writeBacklog(ctx)
	if errors.Is(err, context.Canceled) {
		return nil
	}
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() {
		ended <- app.Run(ctx)
		stop()
	}()
	if err = s.feed(ctx, app); errors.Is(err, context.Canceled) {
		err = nil
	}
	stop()
	return cmp.Or(s.lineage.explain(<-ended), err, s.showRest(outer))
}

// ignoreDelays keeps lines of the present time from looking like a slow producer. Results would
// wait for that, and dev would exit without them. They do not wait for the MaxIdle of
// topology.NewStrict either.
func ignoreDelays(app *host.Inside) {
	settings := app.Settings
	app.Settings = func() instance.Config {
		c := settings()
		c.IgnoresDelays, c.MaxIdle = true, 0
		return c
	}
}

// feed sends the input to the application, and shows the results.
func (s *session) feed(ctx context.Context, app *kolk.App) error {
	err := s.await(ctx, func() bool {
		s.instance = host.Of(app).Instance()
		// Waiting for a backlog would show its results before the address of the page.
		return s.instance != nil && (s.hasBacklog || s.hasCaughtUp(ctx))
	})
	if err != nil {
		return err
	}
	s.Started(s.App.Brokers[0], app.Health().URL, s.inputs)
	lines, tick := s.lines.all(ctx), time.NewTicker(showEvery)
	defer tick.Stop()
	for err == nil {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C: // timers and other producers have results too
			err = s.flush(ctx)
			tick.Reset(showEvery)
		case l, ok := <-lines:
			if ok {
				err = s.take(ctx, l)
				continue
			}
			err = s.finish(ctx)
			if err == nil {
				s.advice.showNew(s.Notice)
				if s.Ended(s.summary); !s.Serve {
					return nil
				}
				lines = nil
			}
		}
	}
	return err
}

// send writes the batch, and returns its last offset in each partition.
func (s *session) send(ctx context.Context) (map[partition]int64, error) {
	last := make(map[partition]int64)
	for _, r := range s.client.ProduceSync(ctx, s.batch...) {
		if r.Err != nil {
			return nil, fmt.Errorf("line %d: send it to topic %s: %w", causeOf(r.Record).line, r.Record.Topic, r.Err)
		}
		last[partition{r.Record.Topic, r.Record.Partition}] = r.Record.Offset
	}
	s.summary.Records, s.batch = s.summary.Records+len(s.batch), nil
	return last, nil
}

// flush sends the batch, waits for all that follows from it, and shows that. Only this keeps the
// order of lines across topics: a task would go by event time.
func (s *session) flush(ctx context.Context) error {
	last, err := s.send(ctx)
	if err != nil {
		return err
	}
	err = s.await(ctx, func() bool {
		for p, offset := range last {
			if !s.instance.HasCopied(p.topic, p.index, offset) {
				return false
			}
		}
		return s.hasCaughtUp(ctx)
	})
	if err != nil {
		return err
	}
	s.advice.showNew(s.Notice)
	defer s.lineage.forget()
	return s.show(ctx)
}

func (s *session) hasCaughtUp(ctx context.Context) (ok bool) {
	s.summary.Pending, ok = s.instance.CatchUp(ctx)
	return ok
}

// await waits for a condition. If that takes long, it shows the results so far.
func (s *session) await(ctx context.Context, holds func() bool) error {
	for began := time.Now(); !holds(); {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(min(50*time.Microsecond+time.Since(began)/8, showEvery)):
		}
		if time.Since(began) > time.Second {
			if err := s.show(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}
