//go:build scenarios

package simulator

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/kolkstreams/kolk"
	"github.com/kolkstreams/kolk/internal/engine/current"
	"github.com/kolkstreams/kolk/internal/engine/graph"
	"github.com/kolkstreams/kolk/internal/instance"
	"github.com/kolkstreams/kolk/internal/instance/host"
	"github.com/kolkstreams/kolk/internal/testing/apptest"
	"github.com/kolkstreams/kolk/internal/testing/catalog"
	"github.com/kolkstreams/kolk/topology"
)

// process is an instance of the application.
type process struct {
	*apptest.Instance
	name, application, dir string
	isEnding, isKilled     atomic.Bool
	stopsAfterGrowth       atomic.Bool // its stop has begun when the growth was over
	release                *release
	hooks                  catalog.Hooks
	followsGrowth          bool                     // it has started after an input has grown
	app                    atomic.Pointer[kolk.App] // for its logger, which may be called before Instance is set
}

// mostInstances limits the instances of an application that run at a time.
const mostInstances = 4

// The defaults of Config.CloseTimeout and Config.SessionTimeout.
const closeTimeout, defaultSession = 30 * time.Second, 15 * time.Second

// config returns the settings of an instance, or of a command.
func (s *run) config(application, name string) kolk.Config {
	set := s.Settings
	c := kolk.Config{Application: application, Brokers: s.Brokers, Workers: 1 + set.MoreWorkers, Standbys: set.Standbys,
		CommitEvery: set.CommitEvery, CheckpointEvery: set.CheckpointEvery, SessionTimeout: set.SessionTimeout,
		MaxIdle: s.Case.MaxIdle, CloseIdle: s.Case.CloseIdle, MaxAhead: s.Case.MaxAhead, Memory: 8 << 20, MinFreeDisk: 1,
		StateDir: filepath.Join(s.dir, name), Logger: slog.New(slog.DiscardHandler),
		Kafka: []kgo.Opt{kgo.DisableClientMetrics()}}
	if s.Case.IsWatched() { // these must follow from the argument of NewStrict
		c.MaxIdle, c.MaxAhead = 0, 0
	}
	if s.Simulation == Repeats {
		c.Guarantee = kolk.AtLeastOnce
	}
	if set.FetchBytes > 0 {
		c.Kafka = append(c.Kafka, kgo.FetchMaxPartitionBytes(int32(set.FetchBytes)))
	}
	if s.has(lettersMove) {
		c.OnDecodeError = topology.DeadLetter(lettersTopic)
	}
	isAged := s.release.Load().isAged
	if isAged || s.hasFailingBug() {
		c.OnProcessError = topology.DeadLetter(lettersTopic)
	}
	if s.has(correctionMove) || set.Callers || s.has(copyMove) || isAged {
		c.HTTP = kolk.HTTP{URL: "http://" + name, Token: "read", WriteToken: "write", Transport: transport{s, name}}
	}
	c.HTTP.CopyStores = s.has(copyMove)
	if os.Getenv("KOLK_LOG") != "" {
		c.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("host", name)
	}
	return c
}

// build returns the topology, whose records and calls cost time.
func (s *run) build(application string) (*topology.Topology, error) {
	nextCall := &s.nextCall
	if graph.IsDual(application) {
		nextCall = &s.nextTrialCall
	}
	hooks := s.hooks(application)
	hooks.Flaw, hooks.More = s.flawOf(application), s.declareAttempts
	hooks.Work = func(string) { sleep(nil, s.cost(s.Settings.Work, &s.nextWork)) }
	hooks.Call = func(ctx context.Context, _ string) error {
		sleep(ctx.Done(), s.cost(s.Settings.Call, nextCall))
		return ctx.Err()
	}
	top, err := s.Case.Build(hooks)
	if err == nil && !s.Settings.OnDisk {
		g := graph.GraphOf(top)
		for _, d := range g.Stores() {
			d.InMemory = true
		}
		for _, t := range g.Globals {
			t.Store.InMemory = true
		}
	}
	return top, err
}

// changeOf returns how the build of an application differs from the case.
func (s *run) changeOf(application string) catalog.Change {
	stored, _ := s.changes.Load(application)
	change, _ := stored.(catalog.Change)
	return change
}

// cost returns what a move has planned for the next record or call, or else a time of up to most.
func (s *run) cost(most time.Duration, next *atomic.Int64) time.Duration {
	if d := time.Duration(next.Swap(0)); d > 0 {
		s.hinder(d)
		return d
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	d := time.Duration(float64(most) * s.costs.Float64() * s.costs.Float64())
	s.times.spend(d)
	return d
}

// hinder notes that a fault may keep instances from committing for d.
func (s *run) hinder(d time.Duration) {
	s.times.disturb(time.Now(), d+afterFault)
	s.mu.Lock()
	defer s.mu.Unlock()
	if until := time.Now().Add(d); until.After(s.hinderedUntil) {
		s.hinderedUntil = until
	}
}

// wasHindered reports whether a fault has hindered the instances since a time.
func (s *run) wasHindered(since time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.hinderedUntil.After(since)
}

// start starts an instance. It gets an empty disk if dir is empty, or in use.
func (s *run) start(application, dir string) {
	s.starting <- struct{}{}
	defer func() { <-s.starting }()
	top, err := s.build(application)
	if !s.check(err) {
		return
	}
	if len(s.running(application)) >= mostInstances || s.ctx.Err() != nil || s.isRetired(application) {
		return
	}
	in := &process{name: fmt.Sprint("host", len(s.processes())), application: application}
	in.release, in.followsGrowth = s.release.Load(), !sleep(s.growth.isDone, 0)
	in.hooks = s.hooks(application)
	c := s.config(application, in.name)
	c.Memory = cmp.Or(s.Settings.Memory, c.Memory) // instances only: commands need more
	if dir != "" && !s.isInUse(dir) {
		c.StateDir = dir
	}
	in.dir = c.StateDir
	s.observe(&c, in)
	if s.IsVirtual && s.Simulation == Repeats {
		c.Kafka = append(c.Kafka, kgo.WithHooks(&earlyID{isKilled: &in.isKilled}))
	}
	var db *sql.DB
	in.Instance, err = apptest.Launch(top, c, s.net.dialer(in.name), func(a *kolk.App) {
		in.app.Store(a)
		if s.has(sinkMove) {
			db = s.attachSink(a, in)
		}
		settings := host.Of(a).Settings()
		settings.CommitAfter, settings.MoreTasks = s.Settings.CommitAfter, s.Settings.MoreTasks
		settings.FeignsBacklog = s.Settings.LongIntervals
		host.Of(a).Settings = func() instance.Config { return settings }
	})
	if !s.check(err) {
		return
	}
	s.tell("%s of %s starts on the disk of %s", in.name, application, filepath.Base(in.dir))
	s.mu.Lock()
	s.all = append(s.all, in)
	s.mu.Unlock()
	s.background.Go(func() {
		if s.supervise(in); db != nil {
			db.Close()
		}
	})
}

// observe gives the settings of an instance the hooks of the simulator.
func (s *run) observe(c *kolk.Config, in *process) {
	s.watchOldOffsets(c, in)
	s.watchAlerts(c, in)
	c.Hooks = &kolk.Hooks{OnDrop: func(d kolk.Drop) { s.dropped(in, d) }}
	c.Kafka = append(c.Kafka, kgo.WithHooks(writer{&s.versions, in.application}, &s.times))
	if s.Settings.CommitAfter > 0 && s.Settings.Latency > 0 {
		c.Kafka = append(c.Kafka, kgo.WithHooks(forcedCommits{&s.times, s.Settings.Latency}))
	}
}

// supervise fails the history if an instance ends by itself, or with an error. Four errors are
// documented: no broker answers at the start, a fault has outlasted the stop, an input has grown,
// a new store may be a renamed one, or NewUnordered would leave records unsorted.
func (s *run) supervise(in *process) {
	began := time.Now()
	<-in.Ended()
	switch err, wasEnding := in.Stop(), in.isEnding.Swap(true); {
	case in.isKilled.Load() || err == nil && wasEnding:
	case wasEnding && strings.Contains(err.Error(), "within Config.CloseTimeout") &&
		s.wasHindered(time.Now().Add(-closeTimeout)):
		s.tell("%s could not stop in time", in.name)
	case errors.Is(err, kolk.ErrUnreachable) && s.wasHindered(began):
		if s.tell("%s found no broker", in.name); !wasEnding && s.sleep(time.Second) {
			s.start(in.application, in.dir)
		}
	case s.growth.explains(in, err, wasEnding):
		s.restartAfterGrowth(in, err, wasEnding)
	case s.has(switchMove) && err != nil && strings.Contains(err.Error(), "records wait there to be sorted"):
		s.switchBack(in, err, wasEnding)
	case s.isAskedAfterPlan(in, err):
		s.restartAsNew(in, err, wasEnding)
	default:
		if stack := current.StackOf(err); stack != "" {
			s.tell("%s has panicked in %s", in.name, stack)
		}
		s.check(fmt.Errorf("instance %s has ended: %v", in.name, err))
	}
}

// end begins to end an instance, and reports whether nobody else had. One that is killed cannot
// reach the brokers any more.
func (s *run) end(in *process, isKilled bool) bool {
	if in.isEnding.Swap(true) {
		return false
	}
	in.stopsAfterGrowth.Store(s.growth.isOver())
	s.collectAlerts(in, in.App)
	if in.isKilled.Store(isKilled); isKilled {
		s.tell("%s is killed", in.name)
		in.Cable.Unplug()
	} else {
		s.tell("%s stops", in.name)
	}
	s.background.Go(func() { in.Stop() })
	return true
}

// stop stops the instances of an application, or of all, and waits for them.
func (s *run) stop(application string) {
	s.starting <- struct{}{}
	all := s.running(application)
	<-s.starting
	for _, in := range all {
		s.end(in, false)
	}
	for _, in := range all {
		<-in.Ended()
	}
}

func (s *run) processes() []*process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.all)
}

// running returns the instances of an application, or of all if it is empty.
func (s *run) running(application string) []*process {
	return slices.DeleteFunc(s.processes(), func(in *process) bool {
		return in.isEnding.Load() || application != "" && in.application != application
	})
}

// anyInstance returns nil if none runs.
func (s *run) anyInstance(r *rand.Rand) *process {
	n := r.IntN(60)
	if all := s.running(""); len(all) > 0 {
		return all[n%len(all)]
	}
	return nil
}

func (s *run) isInUse(dir string) bool {
	return slices.ContainsFunc(s.processes(), func(in *process) bool { return in.dir == dir && sleep(in.Ended(), 0) })
}

// freeDisk returns the disk of an instance that has ended, or none.
func (s *run) freeDisk(r *rand.Rand) string {
	for _, in := range s.processes() {
		if !s.isInUse(in.dir) && r.IntN(2) == 0 {
			return in.dir
		}
	}
	return ""
}

// tellHealth adds what the instances say of themselves to the story.
func (s *run) tellHealth() {
	for _, in := range s.running("") {
		h := in.App.Health()
		s.tell("%s is %v: %s", in.name, h.State, h.Reason)
		for _, n := range h.Notices {
			s.tell("  notice: %s: %s", n.Subject, n.Problem)
		}
		for _, p := range h.Pauses {
			s.tell("  pause by %s: %s", p.Holder, p.Stage)
		}
		for _, t := range h.Tasks {
			line := fmt.Sprintf("  task %s is %v, lag %d, stream time %d", t.Task, t.State, t.Lag, t.StreamTime.UnixMilli())
			if t.Slowest != nil {
				line += fmt.Sprintf(", held back by %s/%d", t.Slowest.Topic, t.Slowest.Partition)
			}
			if t.Waiting != "" {
				line += "; " + t.Waiting
			}
			s.tell("%s", line)
			for _, c := range t.Held {
				s.tell("    %s is held back by %s", c.Node, c.By)
			}
			if clocks := host.Of(in.App).Snapshot().Tasks[t.Task].Clocks; len(clocks) > 0 {
				for row := range strings.Lines(clocks.String()) {
					s.tell("    %s", strings.TrimSpace(row))
				}
			}
		}
	}
}
